package shop;

import jakarta.servlet.http.HttpSession;
import java.io.IOException;
import java.net.Socket;
import java.security.Principal;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.context.annotation.Bean;
import org.springframework.context.event.EventListener;
import org.springframework.data.redis.connection.RedisConnectionFactory;
import org.springframework.data.redis.serializer.GenericJacksonJsonRedisSerializer;
import org.springframework.data.redis.serializer.RedisSerializer;
import org.springframework.security.config.annotation.web.builders.HttpSecurity;
import org.springframework.security.core.userdetails.User;
import org.springframework.security.core.userdetails.UserDetailsService;
import org.springframework.security.crypto.password.NoOpPasswordEncoder;
import org.springframework.security.crypto.password.PasswordEncoder;
import org.springframework.security.jackson.SecurityJacksonModules;
import org.springframework.security.web.SecurityFilterChain;
import org.springframework.session.FindByIndexNameSessionRepository;
import org.springframework.session.Session;
import org.springframework.session.events.AbstractSessionEvent;
import org.springframework.session.security.SpringSessionBackedSessionRegistry;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.jsontype.BasicPolymorphicTypeValidator;

/** A shop with a login form. Only its properties say where its sessions are. */
@SpringBootApplication
@RestController
public class App {
  @Autowired(required = false)
  FindByIndexNameSessionRepository<? extends Session> index;

  @Autowired RedisConnectionFactory redis;
  final Set<String> events = ConcurrentHashMap.newKeySet();

  public static void main(String[] args) {
    SpringApplication.run(App.class, args);
  }

  @Bean
  static UserDetailsService users() {
    return name -> User.withUsername(name).password("secret").roles("USER").build();
  }

  /** Hashing would take most of the test's time. */
  @Bean
  @SuppressWarnings("deprecation")
  static PasswordEncoder encoder() {
    return NoOpPasswordEncoder.getInstance();
  }

  @Bean
  @ConditionalOnProperty("shop.json")
  static RedisSerializer<Object> springSessionDefaultRedisSerializer() {
    var types = BasicPolymorphicTypeValidator.builder().allowIfSubType("java.");
    var modules = SecurityJacksonModules.getModules(App.class.getClassLoader(), types);
    return new GenericJacksonJsonRedisSerializer(JsonMapper.builder().addModules(modules).build());
  }

  @Bean
  SecurityFilterChain chain(HttpSecurity http) throws Exception {
    http.authorizeHttpRequests(all -> all
        .requestMatchers("/open/**", "/actuator/**", "/error").permitAll()
        .anyRequest().authenticated());
    if (index != null) {
      var registry = new SpringSessionBackedSessionRegistry<>(index);
      http.sessionManagement(sessions -> sessions.maximumSessions(1).sessionRegistry(registry));
    }
    return http.formLogin(form -> {}).build();
  }

  @EventListener
  void note(AbstractSessionEvent event) {
    events.add(event.getClass().getSimpleName() + event.getSessionId());
  }

  @GetMapping("/me")
  String me(Principal user) {
    return user.getName();
  }

  @GetMapping("/add")
  String add(HttpSession session) {
    String cart = session.getAttribute("cart") instanceof String old ? old : "";
    session.setAttribute("cart", cart + "x".repeat(1000));
    return String.valueOf(cart.length() / 1000 + 1);
  }

  @GetMapping("/slow")
  String slow(HttpSession session) throws IOException {
    try (var gate = new Socket("127.0.0.1", Integer.parseInt(System.getenv("GATE_PORT")))) {
      gate.getInputStream().read();
    }
    return add(session);
  }

  @GetMapping("/brief")
  String brief(HttpSession session) {
    session.setMaxInactiveInterval(2);
    return session.getId();
  }

  @GetMapping("/open/id")
  String id(HttpSession session) {
    return session.getId();
  }

  @GetMapping("/open/client")
  String client() {
    return redis.getClass().getSimpleName();
  }

  @GetMapping("/open/heard")
  String heard(String event, String id) {
    return String.valueOf(events.contains("Session" + event + "Event" + id));
  }

  @GetMapping("/open/sessions")
  String sessions(String user) {
    return String.valueOf(index.findByPrincipalName(user).size());
  }
}
