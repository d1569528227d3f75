// Stores of the npm registry. Arguments: the socket, and the name of the store.
import { randomUUID } from "node:crypto";
import { createInterface } from "node:readline";

const [, , socket, name] = process.argv;

const openers = {
  async "koa-redis"() {
    const { default: open } = await import("koa-redis");
    const store = open({ path: socket });
    const key = (id) => `koa:sess:${id}`;
    return {
      get: (id) => store.get(key(id)),
      set: (id, session) => store.set(key(id), session, 3_600_000),
      destroy: (id) => store.destroy(key(id)),
    };
  },
  async unstorage() {
    const { createStorage } = await import("unstorage");
    const { default: driver } = await import("unstorage/drivers/redis");
    const storage = createStorage({ driver: driver({ base: "sess", path: socket, ttl: 3_600 }) });
    return {
      get: (id) => storage.getItem(id),
      set: (id, session) => storage.setItem(id, session),
      destroy: (id) => storage.removeItem(id),
    };
  },
  async keyv() {
    const { default: Keyv } = await import("keyv");
    const { default: KeyvRedis } = await import("@keyv/redis");
    const keyv = new Keyv(new KeyvRedis({ socket: { path: socket } }), { namespace: "sess" });
    return {
      get: (id) => keyv.get(id),
      set: (id, session) => keyv.set(id, session, 3_600_000),
      destroy: (id) => keyv.delete(id),
    };
  },
  async ioredis() {
    const { RedisStore } = await import("connect-redis");
    const { Redis } = await import("ioredis");
    const store = new RedisStore({ client: new Redis(socket) });
    return {
      get: (id) => store.get(id),
      set: (id, session) => store.set(id, session),
      touch: (id, session) => store.touch(id, session),
      destroy: (id) => store.destroy(id),
    };
  },
};

const store = await openers[name]();
for await (const line of createInterface(process.stdin)) {
  const [verb, given, user] = line.split(" ");
  const id = verb === "create" ? randomUUID() : given;
  const found = (await store.get(id))?.user ?? "none";
  if (["create", "set", "save"].includes(verb)) {
    await store.set(id, { cookie: { originalMaxAge: 3_600_000 }, user });
  }
  if (verb === "touch") await (store.touch ?? store.set)(id, await store.get(id));
  if (verb === "destroy") await store.destroy(id);
  process.stdout.write(`${verb === "create" ? id : found}\n`);
}
