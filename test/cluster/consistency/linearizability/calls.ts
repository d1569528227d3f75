import { Redis, ReplyError } from "ioredis";
import {
  type Client,
  connect,
  type Lock,
  SessioncastError,
} from "../../../../src/client/connect.ts";
import type { Claim, Operation } from "./history.ts";

export type Request = Pick<Operation, "key" | "kind" | "value">;

/** One connection of an app. */
export interface Calls {
  /** Returns the reply in the terms of `Operation`, or why there is none. */
  run(request: Request): Promise<{ readonly value: string } | "refused" | "uncertain">;
  close(): unknown;
}

/** The members of each type are in one key, so that leases on that key are shared. */
export const claims: Readonly<Record<string, Record<Claim, string>>> = {
  set: { add: "SADD seen #", remove: "SREM seen #" },
  zset: { add: "ZADD due 1 #", remove: "ZREM due #" },
  hash: { add: "HSET jobs # 1", remove: "HDEL jobs #" },
  string: { add: "SETNX token-# 1", remove: "DEL token-#" },
};

/** Some sessions take several datagrams. */
function padded(value: string): string {
  return value.padEnd(Number(value) % 4 === 0 ? 10_000 : 1_000);
}

/** The client neither reconnects nor repeats a command. Undefined: nobody listens. */
export async function redisCalls(path: string): Promise<Calls | undefined> {
  const options = { lazyConnect: true, enableReadyCheck: false, retryStrategy: () => null };
  const redis = new Redis({ path, ...options }).on("error", () => {});
  if ((await redis.connect().catch(() => "failed")) === "failed") return undefined;
  const send = async ({ key, kind, value }: Request): Promise<unknown> => {
    if (kind === "set") return (await redis.set(key, padded(value), "EX", 3_600)) === "OK";
    if (key.startsWith("field-")) {
      if (kind === "increment") return await redis.hincrby(key, "count", 1);
      return (await redis.hmset(key, "count", value)) === "OK";
    }
    if (kind === "reset") return (await redis.set(key, value)) === "OK";
    if (kind === "lock") return (await redis.set(key, value, "EX", 3_600, "NX")) === "OK";
    if (kind === "unlock") return (await redis.call("DELIFEQ", key, value)) === 1;
    if (kind === "add" || kind === "remove") {
      const [type = "", member = ""] = key.split(" ");
      const [name = "", ...words] = claims[type]?.[kind].replace("#", member).split(" ") ?? [];
      return await redis.call(name, ...words);
    }
    return await redis.call(
      { get: "GET", delete: "DEL", take: "GETDEL", increment: "INCR" }[kind],
      key,
    );
  };
  return {
    run: async (request) => {
      try {
        return { value: String((await send(request)) ?? "").trimEnd() };
      } catch (error) {
        if (!(error instanceof ReplyError)) return "uncertain";
        if (/^ReplyError: (?:TRYAGAIN|LOADING) /.test(String(error))) return "refused";
        throw error;
      }
    },
    close: () => redis.disconnect(),
  };
}

/** The same with the client library. Undefined: nobody listens. */
export async function libraryCalls(socket: string): Promise<Calls | undefined> {
  const client = await connect({ socket, timeoutMs: 60_000 }).catch(() => undefined);
  if (client === undefined) return undefined;
  const held: { lock?: Lock | undefined } = {};
  return {
    run: async (request) => {
      // The library has no such calls.
      if (request.kind === "add" || request.kind === "remove") return "refused";
      try {
        return { value: String((await call(client, request, held)) ?? "").trimEnd() };
      } catch (error) {
        const code = error instanceof SessioncastError ? error.code : "";
        if (code === "SESSIONCAST_NOT_DONE") return "refused";
        if (/_(?:UNCERTAIN|UNAVAILABLE|TIMEOUT)$/.test(code)) return "uncertain";
        throw error;
      }
    },
    close: () => client.close(),
  };
}

async function call(
  client: Client,
  { key, kind, value }: Request,
  held: { lock?: Lock | undefined },
): Promise<unknown> {
  const all = { ack: "all", ackTimeoutMs: 10_000 } as const;
  if (kind === "get") return (await client.get(key))?.attributes.value;
  if (kind === "take") return (await client.take(key))?.attributes.value;
  if (kind === "increment") return await client.increment(key, "count");
  if (kind === "reset")
    return (await client.patch(key, { set: { count: Number(value) }, ...all })).applied;
  if (kind === "unlock") return await held.lock?.release();
  if (kind === "lock") {
    held.lock = await client.lock(key, { ttlMs: "1h" });
    return held.lock !== undefined;
  }
  await (kind === "set"
    ? client.set(key, { value: padded(value) }, all)
    : client.destroy(key, all));
  return true;
}
