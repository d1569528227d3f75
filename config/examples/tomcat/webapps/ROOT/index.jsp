<%
  Integer before = (Integer) session.getAttribute("visits");
  session.setAttribute("visits", before == null ? 1 : before + 1);
%>
<p>${pageContext.request.remoteUser}, visit ${visits}</p>
<form method="post" action="logout.jsp"><button>Log out</button></form>
