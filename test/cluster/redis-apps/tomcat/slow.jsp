<%@ page import="java.net.Socket" %><%
  try (var gate = new Socket("127.0.0.1", Integer.parseInt(System.getenv("GATE_PORT")))) {
    gate.getInputStream().read();
  }
  session.setAttribute("items", 1);
%>done
