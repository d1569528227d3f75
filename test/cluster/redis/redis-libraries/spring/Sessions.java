import java.time.Instant;
import java.util.Scanner;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.event.EventListener;
import org.springframework.data.redis.connection.RedisSocketConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.session.FindByIndexNameSessionRepository;
import org.springframework.session.Session;
import org.springframework.session.SessionRepository;
import org.springframework.session.data.redis.config.annotation.web.http.EnableRedisHttpSession;
import org.springframework.session.data.redis.config.annotation.web.http.EnableRedisIndexedHttpSession;
import org.springframework.session.events.AbstractSessionEvent;

/** Spring Session with Lettuce. Arguments: the socket, and whether sessions are indexed. */
public class Sessions {
  static String socket;
  static final ConcurrentLinkedQueue<String> events = new ConcurrentLinkedQueue<>();

  static class Connections {
    @Bean
    LettuceConnectionFactory redis() {
      return new LettuceConnectionFactory(new RedisSocketConfiguration(socket));
    }

    @EventListener
    void happened(AbstractSessionEvent event) {
      events.add(event.getClass().getSimpleName() + " " + event.getSessionId());
    }
  }

  @EnableRedisHttpSession
  static class Plain extends Connections {}

  @EnableRedisIndexedHttpSession
  static class Indexed extends Connections {}

  public static void main(String[] arguments) {
    socket = arguments[0];
    boolean isIndexed = arguments[1].equals("1");
    var context = new AnnotationConfigApplicationContext(isIndexed ? Indexed.class : Plain.class);
    @SuppressWarnings("unchecked")
    var sessions = (SessionRepository<Session>) context.getBean(SessionRepository.class);
    Session opened = null;
    for (var lines = new Scanner(System.in); lines.hasNextLine(); ) {
      var words = (lines.nextLine() + " - -").split(" ");
      var session = words[0].equals("create") ? sessions.createSession()
          : words[0].equals("save") ? opened : sessions.findById(words[1]);
      String user = session == null ? null : session.getAttribute("user");
      var answer = user == null ? "none" : user;
      switch (words[0]) {
        case "open" -> opened = session;
        case "destroy" -> sessions.deleteById(words[1]);
        case "create", "set", "save" -> {
          if (session == null) break;
          session.setAttribute("user", words[2]);
          session.setAttribute(FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME, words[2]);
          try {
            sessions.save(session);
          } catch (IllegalStateException ended) {
            answer = "ended";
          }
          if (words[0].equals("create")) answer = session.getId();
        }
        case "touch" -> {
          session.setLastAccessedTime(Instant.now());
          sessions.save(session);
        }
        case "find" -> answer = String.valueOf(
            ((FindByIndexNameSessionRepository<?>) sessions).findByPrincipalName(words[1]).keySet());
        case "events" -> answer = String.valueOf(events);
        case "rotate" -> {
          answer = session.changeSessionId();
          sessions.save(session);
        }
        default -> {}
      }
      System.out.println(answer);
    }
    System.exit(0);
  }
}
