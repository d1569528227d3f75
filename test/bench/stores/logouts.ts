/**
 * How many logouts a slow request undoes. An Express app runs on two servers. A user's request reads
 * the session on one, the user logs out on the other, and then that request changes the session.
 */
import { strict as assert } from "node:assert";
import { EventEmitter, once } from "node:events";
import type { AddressInfo } from "node:net";
import { promisify } from "node:util";
import { RedisStore } from "connect-redis";
import express, { type RequestHandler } from "express";
import session, { type Store } from "express-session";
import type * as Ours from "../../../src/adapters/express.ts";
import { ownCheckout } from "../../support/checkout.ts";
import { RedisProcess, withoutRedis } from "../../support/redis/redis-process.ts";
import { RedisSite } from "../../support/redis/redis-site.ts";
import { markdownTable } from "../measure.ts";
import { connectRedis, load, secret } from "./shop.ts";

type Data = { user?: string; visits?: number };

/** A slow request emits `read`, and goes on at `resume`. */
const slowRequests = new EventEmitter();

function sessionsIn(store: Store): RequestHandler {
  return session({ store, secret, resave: false, saveUninitialized: false });
}

/** Returns the app's URL. */
async function serve(stack: AsyncDisposableStack, sessions: RequestHandler): Promise<string> {
  const server = express()
    .use(sessions)
    .get("/:page", async (request, response) => {
      const data = request.session as Data;
      const { page } = request.params;
      if (page === "login") data.user = "ada";
      if (page === "logout") await promisify(request.session.destroy).call(request.session);
      if (page === "slow") {
        const resumed = once(slowRequests, "resume");
        slowRequests.emit("read");
        await resumed;
        data.visits = (data.visits ?? 0) + 1;
      }
      response.end(data.user ?? "guest");
    })
    .listen(0, "127.0.0.1");
  await once(stack.use(server), "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function isLogoutUndone([one, other]: readonly string[]): Promise<boolean> {
  const login = await fetch(`${one}/login`);
  await login.text();
  const headers = { cookie: login.headers.getSetCookie()[0]?.split(";", 1)[0] ?? "" };
  const visit = async (url: string) => (await fetch(url, { headers })).text();
  const hasRead = once(slowRequests, "read");
  const slow = visit(`${one}/slow`);
  await hasRead;
  assert.equal(await visit(`${other}/logout`), "ada");
  assert.equal(await visit(`${other}/view`), "guest");
  slowRequests.emit("resume");
  assert.equal(await slow, "ada");
  return [await visit(`${one}/view`), await visit(`${other}/view`)].includes("ada");
}

export async function benchLogouts(
  users: number,
  print: (line: string) => void,
): Promise<string[][]> {
  const lack = withoutRedis();
  if (lack) {
    print(`not measured: ${lack}`);
    return [];
  }
  await using stack = new AsyncDisposableStack();
  const site = stack.adopt(await RedisSite.sealed(2), (made) => made.close());
  const redis = stack.adopt(await RedisProcess.start(), (made) => made.close());
  const { SessioncastStore } = load<typeof Ours>(ownCheckout, "sessioncast/express");
  const ownStore = async (server: number) => {
    const store = new SessioncastStore({ socket: site.nodes[server]?.socket ?? "" });
    stack.defer(() => store.close());
    return store.consistent(sessionsIn(store));
  };
  const redisStore = async (path: string) => {
    const client = stack.adopt(await connectRedis({ path }), (made) => made.close());
    return sessionsIn(new RedisStore({ client }));
  };
  const subjects: Record<string, (server: number) => Promise<RequestHandler>> = {
    "`SessioncastStore`": ownStore,
    "connect-redis on the sidecars": (server) => redisStore(site.socketOf(server)),
    "connect-redis on Redis": () => redisStore(redis.socket),
  };
  const rows: string[][] = [];
  for (const [name, sessionsOf] of Object.entries(subjects)) {
    const urls = [await serve(stack, await sessionsOf(0)), await serve(stack, await sessionsOf(1))];
    let undone = 0;
    for (let user = 0; user < users; user++) if (await isLogoutUndone(urls)) undone += 1;
    rows.push([name, `${undone} of ${users}`]);
  }
  print(markdownTable(["store", "logouts undone"], rows));
  return rows;
}
