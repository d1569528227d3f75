import type { Redis } from "ioredis";
import { unlockScript } from "./everyday-pages.ts";
import {
  type Content,
  encrypted,
  javaInteger,
  javaLong,
  javaString,
  php,
  pickle,
  type Serialiser,
  type Visitor,
} from "./pages-sessions.ts";

/** The commands that a session library gives for the sessions with one content. */
export interface Library {
  /** What its keys have before the id. Default: `sess:`. */
  readonly prefix?: string;
  login(id: string, visitor: Visitor): Promise<unknown>;
  /** Reads the session, and saves it if the page has made a `change`. */
  page(id: string, change: Visitor | undefined): Promise<unknown>;
}

type Maker = (content: Content, redis: Redis) => Library;

const ttlSeconds = 1_800;

/** The connections of PHP's workers that serve no request now. */
const idle: Redis[] = [];
const serialisers = new WeakMap<Content, ReturnType<Serialiser>>();

export const libraries: Readonly<Record<string, Maker>> = {
  php: phpredis,

  /** With the settings of the guide, a request locks its session, and has a connection to itself. */
  "php-locked": (content, redis) => ({
    prefix: "PHPREDIS_SESSION:",
    login: phpredis(content, redis).login,
    page: async (id, change) => {
      const own = idle.pop() ?? redis.duplicate({ enableAutoPipelining: false });
      const lock = `${id}_LOCK`;
      await own.exists(id);
      while ((await own.set(lock, "mine", "EX", 30, "NX")) === null);
      await phpredis(content, own).page(id, change);
      await own.eval(unlockScript, 1, lock, "mine");
      idle.push(own);
    },
  }),

  django: cacheOf(pickle),
  encrypted: cacheOf(encrypted),

  /** Spring Session saves the fields that have changed, and each page changes the time of access. */
  spring: (content, redis) => {
    const fields = content.flatMap(([name, text]) => [`sessionAttr:${name}`, javaString(text)]);
    const save = async (id: string, changed: readonly (string | Buffer)[]) => {
      const nowMs = Date.now();
      await redis.hmset(id, "lastAccessedTime", javaLong(nowMs), ...changed);
      return redis.pexpireat(id, nowMs + 1_000 * ttlSeconds);
    };
    const viewsOf = ({ views }: Visitor) => ["sessionAttr:views", javaLong(views)];
    const times = [
      "creationTime",
      javaLong(Date.now()),
      "maxInactiveInterval",
      javaInteger(ttlSeconds),
    ];
    return {
      login: (id, visitor) => save(id, [...times, ...viewsOf(visitor), ...fields]),
      page: async (id, change) => {
        found((await redis.hgetallBuffer(id)).lastAccessedTime);
        return save(id, change === undefined ? [] : viewsOf(change));
      },
    };
  },
};

/** phpredis renews the time to live of a session that has not changed. */
function phpredis(content: Content, redis: Redis): Library {
  const serialise = serialisers.get(content) ?? php(content);
  serialisers.set(content, serialise);
  const save = (id: string, visitor: Visitor) => redis.setex(id, ttlSeconds, serialise(visitor));
  return {
    login: save,
    page: async (id, change) => {
      found(await redis.getBuffer(id));
      return change === undefined ? redis.expire(id, ttlSeconds) : save(id, change);
    },
  };
}

/** A library that keeps sessions in its framework's cache, and writes only those that have changed. */
function cacheOf(serialiser: Serialiser): Maker {
  return (content, redis) => {
    const serialise = serialiser(content);
    const save = (id: string, visitor: Visitor) =>
      redis.set(id, serialise(visitor), "EX", ttlSeconds);
    return {
      login: save,
      page: async (id, change) => {
        found(await redis.getBuffer(id));
        return change && save(id, change);
      },
    };
  };
}

function found<T>(session: T | null | undefined): T {
  if (session === null || session === undefined) throw new Error("a page has found no session");
  return session;
}
