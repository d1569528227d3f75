package shop;

import jakarta.servlet.http.HttpServletRequest;
import java.io.IOException;
import java.net.Socket;
import java.util.Objects;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cache.CacheManager;
import org.springframework.cache.annotation.EnableCaching;
import org.springframework.data.redis.RedisSystemException;
import org.springframework.web.bind.annotation.*;

@SpringBootApplication
@EnableCaching
@RestController
public class App {
  @Autowired CacheManager caches;

  public static void main(String[] args) {
    SpringApplication.run(App.class, args);
  }

  @RequestMapping("/")
  String plain() {
    return "welcome";
  }

  @RequestMapping("/cache")
  String cache() {
    caches.getCache("pages").putIfAbsent("feed", "x".repeat(2_000_000));
    return "" + caches.getCache("pages").get("feed", String.class).length();
  }

  @RequestMapping("/{page}")
  String show(@PathVariable String page, String user, String key, HttpServletRequest request) throws IOException {
    var session = request.getSession();
    if (request.getParameter("wait") != null) {
      try (var gate = new Socket("127.0.0.1", Integer.parseInt(System.getenv("GATE_PORT")))) {
        gate.getInputStream().read();
      }
    }
    switch (page) {
      case "login" -> {
        request.changeSessionId();
        session.setAttribute("user", user);
        if (System.getenv("IDLE_SECONDS") != null) session.setMaxInactiveInterval(Integer.parseInt(System.getenv("IDLE_SECONDS")));
      }
      case "put" -> session.setAttribute(key, "saved");
      case "get" -> { return Objects.toString(session.getAttribute(key), "missing"); }
      case "scheme" -> { return request.getScheme(); }
      case "upload" -> { return "" + request.getInputStream().readAllBytes().length; }
      case "throw" -> throw new RedisSystemException("the app's own Redis", new io.lettuce.core.RedisException("failed"));
    }
    return Objects.toString(session.getAttribute("user"), "nobody");
  }
}
