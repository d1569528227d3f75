<%@ page import="java.util.*" %><%
  if (session.getAttribute("list") == null) session.setAttribute("list", new ArrayList<String>());
  List<String> list = (List<String>) session.getAttribute("list");
  list.add("changed in place");
%><%= list.size() %>
