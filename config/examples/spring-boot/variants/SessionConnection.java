package shop;

import io.lettuce.core.resource.*;
import java.io.IOException;
import java.nio.file.*;
import java.time.Duration;
import org.springframework.context.annotation.*;
import org.springframework.data.redis.connection.*;
import org.springframework.data.redis.connection.lettuce.*;
import org.springframework.session.data.redis.config.annotation.SpringSessionRedisConnectionFactory;

/** Connects only Spring Session to the sidecar. Everything else keeps the Redis of the app's properties. */
@Configuration
class SessionConnection {
  @Bean(defaultCandidate = false) @SpringSessionRedisConnectionFactory
  LettuceConnectionFactory sidecar() throws IOException {
    var server = new RedisStandaloneConfiguration("127.0.0.1", 6379);
    server.setDatabase(0);
    // The variable REDIS_PASSWORD may belong to the app's own Redis.
    server.setPassword(Files.readString(Path.of("/etc/sessioncast/redis-password")).strip());
    var resources = ClientResources.builder().reconnectDelay(Delay.constant(Duration.ofMillis(250))).build();
    var client = LettuceClientConfiguration.builder().clientResources(resources).commandTimeout(Duration.ofSeconds(4));
    return new LettuceConnectionFactory(server, client.build());
  }
}
