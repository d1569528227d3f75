<%@ page session="false" trimDirectiveWhitespaces="true" %><%= "welcome" %>
