<%
  Integer stored = (Integer) session.getAttribute("items");
  int items = stored == null ? 0 : stored;
  if (request.getMethod().equals("POST")) session.setAttribute("items", ++items);
%><%= request.getRemoteUser() %> <%= items %>
