import type { Command } from "./command.ts";

const wordsOf = (text: string): ReadonlySet<string> => new Set(text.split(/\s+/));

const removals = wordsOf(
  "del unlink getdel delex delifeq hdel srem zrem zremrangebyscore zremrangebyrank flushdb flushall",
);
const otherWrites =
  wordsOf(`set setex psetex setnx getset getex mset msetnx append hset hmset hsetnx
  expire pexpire expireat pexpireat persist zadd zincrby rename renamenx sadd
  incr decr incrby decrby incrbyfloat hincrby hincrbyfloat`);

export function isWrite({ name }: Command): boolean {
  return otherWrites.has(name) || removals.has(name);
}

export function isRemoval({ name }: Command): boolean {
  return removals.has(name);
}
