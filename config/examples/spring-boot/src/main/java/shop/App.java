package shop;

import jakarta.servlet.http.HttpSession;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/** Counts visits. Only application.properties says where the sessions are. */
@SpringBootApplication
@RestController
public class App {
  public static void main(String[] args) {
    SpringApplication.run(App.class, args);
  }

  @GetMapping("/")
  String visit(HttpSession session) {
    int visits = session.getAttribute("visits") instanceof Integer earlier ? earlier + 1 : 1;
    session.setAttribute("visits", visits);
    return "visit " + visits;
  }
}
