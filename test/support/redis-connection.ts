import type { Socket } from "node:net";
import { RedisServer } from "../../src/local/redis/redis-server.ts";
import type { SessionService } from "../../src/local/service.ts";
import { FakeSocket } from "./fake-socket.ts";

/** A connection of the Redis protocol in memory, whose client reads at once. */
export function redisConnection(service: SessionService) {
  const server = new RedisServer({ path: "", service });
  const socket = new FakeSocket(true, () => {});
  server.accept(socket as unknown as Socket);
  return { socket, counters: server.counters };
}
