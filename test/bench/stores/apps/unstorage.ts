/** h3 with its sessions in unstorage. On Redis that has its own driver. */
import { createStorage } from "unstorage";
import redisDriver from "unstorage/drivers/redis";
import type * as Ours from "../../../../src/adapters/unstorage.ts";
import { withH3 } from "../h3.ts";
import { type App, type AppSettings, type Data, load, ttlSeconds as ttl } from "../shop.ts";

function driverFor({ sessions }: AppSettings) {
  if ("redis" in sessions) return redisDriver({ ...sessions.redis, ttl });
  const { sessioncastDriver } = load<typeof Ours>(sessions.checkout, "sessioncast/unstorage");
  return sessioncastDriver({ socket: sessions.socket, ttl });
}

export const app: App = async (settings) =>
  withH3(settings.packages, createStorage<Data>({ driver: driverFor(settings) }));
