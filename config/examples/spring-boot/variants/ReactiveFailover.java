package shop;

import io.lettuce.core.RedisException;
import io.lettuce.core.resource.Delay;
import java.time.Duration;
import org.springframework.boot.data.redis.autoconfigure.ClientResourcesBuilderCustomizer;
import org.springframework.context.annotation.Bean;
import org.springframework.core.Ordered;
import org.springframework.core.annotation.Order;
import org.springframework.http.HttpStatus;
import org.springframework.stereotype.Component;
import org.springframework.web.server.*;
import reactor.core.publisher.Mono;

/**
 * Answers 503 on WebFlux while the sidecar is down, so that the load balancer tries another server.
 * A reactive error does not show its caller, so a failure of the app's own Redis gets 503 too.
 */
@Component @Order(Ordered.HIGHEST_PRECEDENCE)
class ReactiveFailover implements WebFilter {
  @Bean static ClientResourcesBuilderCustomizer reconnectSoon() {
    return resources -> resources.reconnectDelay(Delay.constant(Duration.ofMillis(250)));
  }

  @Override public Mono<Void> filter(ServerWebExchange exchange, WebFilterChain chain) {
    return chain.filter(exchange).onErrorMap(ReactiveFailover::isFromRedis,
        error -> new ResponseStatusException(HttpStatus.SERVICE_UNAVAILABLE, "no session store", error));
  }

  static boolean isFromRedis(Throwable error) {
    return error != null && (error instanceof RedisException || isFromRedis(error.getCause()));
  }
}
