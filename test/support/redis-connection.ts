import type { Socket } from "node:net";
import type { SessionService } from "../../src/api/service.ts";
import { RedisServer } from "../../src/redis/redis-server.ts";
import { FakeSocket } from "./fake-socket.ts";

/** A connection of the Redis protocol in memory, whose client reads at once. */
export function redisConnection(service: SessionService) {
  const server = new RedisServer({ path: "", service });
  const socket = new FakeSocket(true, () => {});
  server.accept(socket as unknown as Socket);
  return { socket, counters: server.counters };
}
