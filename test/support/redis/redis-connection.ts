import type { Socket } from "node:net";
import { RedisServer } from "../../../src/local/redis/server/redis-server.ts";
import type { SessionService } from "../../../src/local/service.ts";
import { FakeSocket } from "../client/fake-socket.ts";

/**
 * A connection of the Redis protocol in memory, whose client reads at once. With a password, it is
 * like one to the TCP port.
 */
export function redisConnection(service: SessionService, password?: string) {
  const port = password === undefined ? undefined : { host: "localhost", port: 0, password };
  const server = new RedisServer({ path: "", service, port });
  const socket = new FakeSocket(true, () => {});
  if (port === undefined) server.accept(socket as unknown as Socket);
  else server.acceptOnPort(socket as unknown as Socket);
  return { socket, counters: server.counters };
}
