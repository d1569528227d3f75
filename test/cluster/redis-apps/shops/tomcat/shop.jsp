<%@ page import="java.net.Socket,java.util.Objects" trimDirectiveWhitespaces="true" %><%
  if (request.getParameter("wait") != null) {
    try (Socket gate = new Socket("127.0.0.1", Integer.parseInt(System.getenv("GATE_PORT")))) {
      gate.getInputStream().read();
    }
  }
  String key = request.getParameter("key");
  switch (request.getServletPath()) {
    case "/login":
      request.changeSessionId();
      session.setAttribute("user", request.getParameter("user"));
      if (System.getenv("IDLE_SECONDS") != null) session.setMaxInactiveInterval(Integer.parseInt(System.getenv("IDLE_SECONDS")));
      break;
    case "/put":
      session.setAttribute(key, "saved");
      break;
    case "/get":
      out.print(Objects.toString(session.getAttribute(key), "missing"));
      return;
    case "/scheme":
      out.print(request.getScheme());
      return;
    case "/upload":
      out.print(request.getInputStream().readAllBytes().length);
      return;
    case "/throw":
      throw new IllegalStateException("a bug");
  }
  out.print(Objects.toString(session.getAttribute("user"), "nobody"));
%>
