import { hash } from "node:crypto";
import type { Redis } from "ioredis";

type Word = string | Buffer | number;
export type Script<T> = (
  redis: Redis,
  keys: readonly string[],
  values: readonly Word[],
) => Promise<T>;

/** Defines a Lua script whose text is sent once per connection. Strings are returned as buffers. */
export function script<T>(lua: string): Script<T> {
  const name = `script${hash("sha1", lua)}`;
  return (redis, keys, values) => {
    if (!(name in redis)) redis.defineCommand(name, { lua });
    const run = Reflect.get(redis, `${name}Buffer`) as (words: Word[]) => Promise<T>;
    return run.call(redis, [keys.length, ...keys, ...values]);
  };
}
