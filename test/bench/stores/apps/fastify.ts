/** Fastify with its session plugin. On Redis it has connect-redis, and the `compareAndSet` that the plugin requires. */
import fastifyCookie from "@fastify/cookie";
import fastifySession from "@fastify/session";
import { RedisStore } from "connect-redis";
import fastify from "fastify";
import type * as Ours from "../../../../src/adapters/fastify.ts";
import * as shop from "../shop.ts";

const compareAndSet = `
  local stored = redis.call("GET", KEYS[1])
  if not stored or cjson.decode(stored).__fastifySessionMetadata.generation ~= ARGV[1] then return 0 end
  redis.call("SET", KEYS[1], ARGV[2], "EX", ARGV[3])
  return 1`;

async function redisStore(address: shop.RedisAddress) {
  const client = await shop.connectRedis(address);
  const sha = await client.scriptLoad(compareAndSet);
  const gone = () => Object.assign(new Error("the session is gone"), { code: "ENOENT" });
  return Object.assign(new RedisStore({ client }) as object as fastifySession.SessionStore, {
    compareAndSet(id: string, generation: string, session: object, done: (error?: Error) => void) {
      const values = [generation, JSON.stringify(session), `${shop.ttlSeconds}`];
      client
        .evalSha(sha, { keys: [`sess:${id}`], arguments: values })
        .then((isSet) => done(isSet ? undefined : gone()), done);
    },
  });
}

export const app: shop.App = async ({ sessions }) => {
  const server = fastify().register(fastifyCookie);
  const cookie = { secure: false, maxAge: 1_000 * shop.ttlSeconds };
  const options = { secret: shop.secret, saveUninitialized: false, cookie };
  if ("redis" in sessions) {
    server.register(fastifySession, { ...options, store: await redisStore(sessions.redis) });
  } else {
    const { SessioncastStore } = shop.load<typeof Ours>(sessions.checkout, "sessioncast/fastify");
    const store = new SessioncastStore({ socket: sessions.socket, owner: shop.owner });
    server.register(store.consistent(fastifySession), { ...options, store });
  }
  server.get<{ Params: { page: string } }>("/:page", async (request) => {
    const { url, params } = request;
    const data = () => request.session as shop.Data;
    if (params.page === "guest") data().cart = shop.cartOf(url);
    if (params.page === "save") shop.addOne(data());
    if (params.page === "login") {
      await request.session.regenerate(["cart"]);
      data().user = shop.userOf(url);
    }
    return shop.summaryOf(data());
  });
  await server.ready();
  return server.routing;
};
