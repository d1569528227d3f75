package sessioncast;

import jakarta.servlet.ServletException;
import java.io.IOException;
import java.util.Set;
import org.apache.catalina.connector.Request;
import org.apache.catalina.connector.Response;
import org.apache.catalina.valves.ValveBase;
import org.redisson.tomcat.RedissonSessionManager;

/**
 * Ends this Tomcat's copy of a session if the stored one has ended. Redisson relies on a message for
 * that, which a Tomcat misses while it or its sidecar is down.
 */
public class LogoutValve extends ValveBase {
  /** A slow request can recreate some fields of a deleted session, but not this one. */
  private static final String VALID = "session:isValid";
  /** Redisson keeps a session for a minute after its logout, with this field set. */
  private static final String ENDED = "session:isExpirationLocked";

  public LogoutValve() {
    super(true); // supports asynchronous requests
  }

  @Override
  public void invoke(Request request, Response response) throws IOException, ServletException {
    String id = request.getRequestedSessionId();
    if (id != null && request.getContext().getManager() instanceof RedissonSessionManager) {
      var manager = (RedissonSessionManager) request.getContext().getManager();
      var stored = manager.getMap(id).getAll(Set.of(VALID, ENDED));
      if (!Boolean.TRUE.equals(stored.get(VALID)) || Boolean.TRUE.equals(stored.get(ENDED))) {
        var session = manager.findSession(id);
        if (session != null) session.expire();
      }
    }
    getNext().invoke(request, response);
  }
}
