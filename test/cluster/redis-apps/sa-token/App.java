package shop;

import cn.dev33.satoken.SaManager;
import cn.dev33.satoken.exception.NotLoginException;
import cn.dev33.satoken.stp.StpUtil;
import cn.dev33.satoken.temp.SaTempUtil;
import java.io.IOException;
import java.net.Socket;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.web.bind.annotation.ExceptionHandler;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/** A shop with the logins of Sa-Token. Only its properties say where they are. */
@SpringBootApplication
@RestController
public class App {
  public static void main(String[] args) {
    SpringApplication.run(App.class, args);
  }

  @ExceptionHandler
  String notLoggedIn(NotLoginException error) {
    return switch (error.getType()) {
      case NotLoginException.KICK_OUT -> "kicked out";
      case NotLoginException.BE_REPLACED -> "replaced";
      default -> "nobody";
    };
  }

  @GetMapping("/store")
  String store() {
    return SaManager.getSaTokenDao().getClass().getSimpleName();
  }

  @GetMapping("/login")
  String login(String user) {
    StpUtil.login(user);
    return user;
  }

  @GetMapping("/me")
  String me() {
    return StpUtil.getLoginIdAsString();
  }

  @GetMapping("/add")
  String add() {
    String cart = StpUtil.getSession().get("cart", "") + "x".repeat(1000);
    StpUtil.getSession().set("cart", cart);
    return String.valueOf(cart.length() / 1000);
  }

  @GetMapping("/slow")
  void slow() throws IOException {
    var session = StpUtil.getSession();
    try (var gate = new Socket("127.0.0.1", Integer.parseInt(System.getenv("GATE_PORT")))) {
      gate.getInputStream().read();
    }
    session.set("cart", "book");
  }

  @GetMapping("/timeout")
  String timeout() {
    return String.valueOf(StpUtil.getSessionTimeout());
  }

  @GetMapping("/logout")
  void logout() {
    StpUtil.logout();
  }

  @GetMapping("/kick")
  void kick(String user) {
    StpUtil.kickout(user);
  }

  @GetMapping("/online")
  String online() {
    return String.valueOf(StpUtil.searchSessionId("", 0, -1, true).size());
  }

  @GetMapping("/code")
  String code(long seconds) {
    return SaTempUtil.createToken("valid", seconds);
  }

  @GetMapping("/check")
  String check(String code) {
    return String.valueOf(SaTempUtil.parseToken(code));
  }
}
