package shop;

import jakarta.servlet.http.HttpServlet;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.File;
import java.io.IOException;
import java.time.Duration;
import org.apache.catalina.startup.Tomcat;
import org.apache.tomcat.util.scan.StandardJarScanner;
import org.redisson.api.RateType;
import org.redisson.api.RedissonClient;
import org.redisson.tomcat.RedissonSessionManager;

/** Tomcat in the working directory, with the manager that shop/META-INF/context.xml names. */
public class App extends HttpServlet {
  private static RedissonClient redisson;

  @Override
  protected void doGet(HttpServletRequest request, HttpServletResponse response) throws IOException {
    var session = request.getSession(false);
    Object page = switch (request.getRequestURI()) {
      case "/add" -> {
        session = request.getSession();
        int items = session.getAttribute("items") instanceof Integer old ? old + 1 : 1;
        session.setAttribute("items", items);
        yield items;
      }
      case "/login" -> {
        request.changeSessionId();
        session.setAttribute("user", request.getParameter("user"));
        yield "welcome";
      }
      case "/logout" -> {
        session.invalidate();
        yield "bye";
      }
      case "/ticket" -> nextTicket();
      case "/limited" -> {
        var limiter = redisson.getRateLimiter("limiter");
        limiter.trySetRate(RateType.OVERALL, 5, Duration.ofHours(1));
        yield limiter.tryAcquire();
      }
      // For an id that another server has changed, Redisson may give an empty session.
      default -> session == null || session.getAttribute("items") == null
          ? "nobody"
          : session.getAttribute("user") + " " + session.getAttribute("items");
    };
    response.getWriter().print(page);
  }

  /** Only the lock keeps two requests from getting the same number. */
  private static long nextTicket() {
    var lock = redisson.getLock("tickets:lock");
    lock.lock();
    try {
      var last = redisson.<Long>getBucket("tickets:last");
      long next = last.isExists() ? last.get() + 1 : 1;
      last.set(next);
      return next;
    } finally {
      lock.unlock();
    }
  }

  public static void main(String[] args) throws Exception {
    var tomcat = new Tomcat();
    tomcat.setBaseDir(new File("").getAbsolutePath());
    tomcat.setPort(Integer.getInteger("server.port"));
    tomcat.getConnector().setProperty("address", "127.0.0.1");
    tomcat.getConnector().setProperty("bindOnInit", "false");
    tomcat.setAddDefaultWebXmlToWebapp(false);
    var context = tomcat.addWebapp("", new File("shop").getAbsolutePath());
    ((StandardJarScanner) context.getJarScanner()).setScanClassPath(false);
    Tomcat.addServlet(context, "app", new App());
    context.addServletMappingDecoded("/*", "app");
    context.addLifecycleListener(event -> {
      if (event.getType().equals("after_start")) redisson = ((RedissonSessionManager) context.getManager()).getRedisson();
    });
    tomcat.start();
    tomcat.getServer().await();
  }
}
