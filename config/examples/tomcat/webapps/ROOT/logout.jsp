<%
  session.invalidate();
  response.sendRedirect("./");
%>
