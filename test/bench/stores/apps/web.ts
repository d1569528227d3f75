/** The web store in h3. On Redis the app has a few lines with node-redis. */
import type * as Ours from "../../../../src/adapters/web.ts";
import { withH3 } from "../h3.ts";
import { redisItems } from "../plain-sessions.ts";
import { type App, type Data, load, owner, ttlSeconds } from "../shop.ts";

export const app: App = async ({ sessions, packages }) => {
  if ("redis" in sessions) return withH3(packages, await redisItems(sessions.redis));
  const { SessioncastStore } = load<typeof Ours>(sessions.checkout, "sessioncast/web");
  const options = { socket: sessions.socket, prefix: "web:", owner, idleMs: 1_000 * ttlSeconds };
  const store = new SessioncastStore<Data>(options);
  return withH3(packages, (event) => store.open(event));
};
