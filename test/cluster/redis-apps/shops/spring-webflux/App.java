package shop;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.http.server.reactive.ServerHttpRequest;
import org.springframework.web.bind.annotation.*;
import org.springframework.web.server.WebSession;
import reactor.core.publisher.*;
import reactor.netty.tcp.TcpClient;

@SpringBootApplication
@RestController
public class App {
  final TcpClient gate = TcpClient.newConnection().host("127.0.0.1").port(Integer.parseInt(System.getenv("GATE_PORT")));

  public static void main(String[] args) {
    SpringApplication.run(App.class, args);
  }

  @RequestMapping("/")
  String plain() {
    return "welcome";
  }

  @RequestMapping("/scheme")
  String scheme(ServerHttpRequest request) {
    return request.getURI().getScheme();
  }

  @RequestMapping("/upload")
  Mono<String> upload(@RequestBody Flux<byte[]> body, WebSession session) {
    return body.reduce(0, (sum, part) -> sum + part.length).map(String::valueOf);
  }

  @RequestMapping("/{page}")
  Mono<String> show(@PathVariable String page, String user, String key, String wait, WebSession session) {
    Mono<Void> ready = wait == null ? Mono.empty() : gate.connect().flatMap(open -> open.inbound().receive().then());
    if (page.equals("login")) ready = ready.then(session.changeSessionId());
    return ready.then(Mono.fromSupplier(() -> {
      switch (page) {
        case "login" -> session.getAttributes().put("user", user);
        case "put" -> session.getAttributes().put(key, "saved");
        case "get" -> { return session.getAttributeOrDefault(key, "missing"); }
        case "throw" -> throw new IllegalStateException("a bug");
      }
      return session.getAttributeOrDefault("user", "nobody");
    }));
  }
}
