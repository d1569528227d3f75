package shop;

import java.util.Objects;
import javax.servlet.http.HttpSession;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.web.bind.annotation.*;

/** This has only the shop's login, on the oldest Spring Boot that the guide names. */
@SpringBootApplication
@RestController
public class App {
  public static void main(String[] args) {
    SpringApplication.run(App.class, args);
  }

  @RequestMapping({"/login", "/me"})
  String show(String user, HttpSession session) {
    if (user != null) session.setAttribute("user", user);
    return Objects.toString(session.getAttribute("user"), "nobody");
  }
}
