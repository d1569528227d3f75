package shop;

import io.lettuce.core.resource.Delay;
import jakarta.servlet.*;
import jakarta.servlet.http.*;
import java.io.IOException;
import java.time.Duration;
import java.util.Arrays;
import org.springframework.boot.data.redis.autoconfigure.ClientResourcesBuilderCustomizer;
import org.springframework.context.annotation.Bean;
import org.springframework.core.Ordered;
import org.springframework.core.annotation.Order;
import org.springframework.dao.DataAccessException;
import org.springframework.stereotype.Component;

/** Answers 503 while the sidecar is down, so that the load balancer tries another server. */
@Component @Order(Ordered.HIGHEST_PRECEDENCE)
class Failover extends HttpFilter {
  @Bean static ClientResourcesBuilderCustomizer reconnectSoon() {
    return resources -> resources.reconnectDelay(Delay.constant(Duration.ofMillis(250)));
  }

  @Override protected void doFilter(HttpServletRequest request, HttpServletResponse response, FilterChain chain)
      throws IOException, ServletException {
    try {
      chain.doFilter(request, response);
    } catch (ServletException | RuntimeException error) {
      if (response.isCommitted() || !isFromSessionStore(error)) throw error;
      getServletContext().log("no session store: " + error);
      response.reset();
      response.setStatus(503);
    }
  }

  /** A failure of the app's own Redis or database is no reason to run the page again. */
  static boolean isFromSessionStore(Throwable error) {
    if (error == null) return false;
    boolean isInStore = Arrays.stream(error.getStackTrace())
        .anyMatch(frame -> frame.getClassName().startsWith("org.springframework.session.data.redis."));
    return (error instanceof DataAccessException && isInStore) || isFromSessionStore(error.getCause());
  }
}
