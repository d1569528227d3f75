<%@ page session="false" %><%= request.getRemoteUser() %>
