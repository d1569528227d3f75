import type { Redis } from "ioredis";
import { optional, reasonOf } from "../redis-connector/connector.ts";
import { tagOf } from "../redis-connector/hash-slot.ts";
import type { Engine } from "./engine.ts";
import { limits } from "./limits.ts";
import { script } from "./script.ts";

/** Writes in this span of the engine's time may be lost. `fromMs` 0 means all earlier writes. */
export interface Loss {
  readonly fromMs: number;
  readonly untilMs: number;
  readonly shard: string;
}

/** The result of reading the marks of one slot range. */
export interface Reading {
  readonly part: number;
  /** The time on the engine's clock. */
  readonly nowMs: number;
  /** How long no bridge has used the range, or Infinity if it has no marks. */
  readonly idleMs: number;
  /** The bridges that use it now. */
  readonly writers: readonly string[];
  /** A loss that is new to this bridge. */
  readonly loss: Loss | undefined;
  /** A copy of the hash `meta`, for use while the shard that holds the original is down. */
  readonly meta: string | undefined;
}

interface Known {
  /** The latest mark of each bridge that this one has seen or written. */
  times: Map<string, number>;
  /** The field `lost` of the last reading. */
  lost: string | undefined;
  markedMs: number;
  stale: readonly string[];
}

const nowInLua = `
local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)`;

const readTime = script<number>(`${nowInLua}
return now`);

/** Returns the engine's time and the fields of a hash, without a script; see `Access`. */
async function read(redis: Redis, key: string): Promise<[nowMs: number, Map<string, string>]> {
  // The hash comes first, since ASKING holds for one command.
  const [fields, time] = await Promise.all([redis.hgetall(key), optional(redis.time())]);
  // A proxy may refuse a command that has no key.
  const nowMs =
    time === undefined
      ? await readTime(redis, [key], [])
      : Number(time[0]) * 1_000 + Math.floor(Number(time[1]) / 1_000);
  return [nowMs, new Map(Object.entries(fields))];
}

/**
 * Updates a bridge's mark, unless the stored mark is older than expected, which would hide a loss.
 * The arguments are the bridge's field, its last value, and stale fields to remove.
 */
const write = script<number>(`${nowInLua}
local function get(field) return tonumber(redis.call('HGET', KEYS[1], field)) or 0 end
local function set(field, ms) redis.call('HSET', KEYS[1], field, string.format('%.0f', ms)) end
local own = get(ARGV[1])
if math.max(own, get('pruned')) < tonumber(ARGV[2]) then return 0 end
own = math.max(own + 1, now)
set(ARGV[1], own)
for at = 3, #ARGV do
  if get(ARGV[at]) < now - ${limits.bridgeMarkKeptMs} then
    set('pruned', math.max(get('pruned'), get(ARGV[at])))
    redis.call('HDEL', KEYS[1], ARGV[at])
  end
end
return own`);

const writerPrefix = "w:";

/**
 * Detects an engine that has rolled back, as after a restart from a snapshot or a failover. After
 * each save, and once a second, a bridge writes the time (its mark) to its field of a hash on the
 * same shard. A server loses only its most recent writes, so if a save is lost, a mark has gone
 * back too.
 */
export class Marks {
  readonly #prefix: string;
  readonly #own: string;
  readonly #known = new Map<number, Known>();

  /** `writer` names this bridge's node, and must be unique to its boot. */
  constructor(prefix: string, writer: string) {
    this.#prefix = prefix;
    this.#own = writerPrefix + writer;
  }

  /** Writes a mark, and returns true if a loss of the writes before it will be noticed. */
  async mark(engine: Engine, part: number): Promise<boolean> {
    const [key, known] = [this.#keyOf(part), this.#knownOf(part)];
    const values = [this.#own, known.times.get(this.#own) ?? 0, ...known.stale];
    [known.markedMs, known.stale] = [performance.now(), []];
    const timeMs = await engine.try(key, (redis) => write(redis, [key], values), "write");
    if (timeMs) known.times.set(this.#own, timeMs);
    else if (timeMs === 0) engine.lastError = new Error("it has lost writes");
    else if (reasonOf(engine.lastError).includes("READONLY")) {
      engine.shardOf(key)?.fail(new Error("it is a replica"));
    }
    return Boolean(timeMs);
  }

  /** Renews the marks that are due, and copies `meta` to the slot ranges that lack it. */
  async renew(engine: Engine, readings: readonly Reading[], meta: string | undefined) {
    const renew = async ({ part, meta: copy }: Reading) => {
      const key = this.#keyOf(part);
      const isDue = performance.now() >= this.#knownOf(part).markedMs + limits.bridgeMarkMs;
      if (isDue) await this.mark(engine, part);
      if (meta && meta !== copy)
        await engine.try(key, (redis) => redis.hset(key, "meta", meta), "write");
    };
    await Promise.all(readings.map(renew));
  }

  /** Returns the readings of the slot ranges that answered. */
  async read(engine: Engine): Promise<Reading[]> {
    const { parts } = engine;
    for (const part of this.#known.keys()) if (!parts.includes(part)) this.#known.delete(part);
    return (await Promise.all(parts.map((part) => this.#read(engine, part)))).flat();
  }

  async #read(engine: Engine, part: number): Promise<Reading[]> {
    const [key, known] = [this.#keyOf(part), this.#knownOf(part)];
    const before = [...known.times];
    const reply = await engine.try(key, (redis) => read(redis, key), "read");
    if (reply === undefined) return [];
    const [nowMs, fields] = reply;
    const timeOf = (field: string) => Number(fields.get(field)) || 0;
    const writers = [...fields.keys()].filter((field) => field.startsWith(writerPrefix));
    const times = [...writers, "pruned"].map(timeOf);
    const hasLost = before.some(([field, ms]) => ms > Math.max(timeOf(field), timeOf("pruned")));
    const ownMs = hasLost ? 0 : (known.times.get(this.#own) ?? 0);
    known.times = new Map(writers.map((field) => [field, timeOf(field)]));
    known.times.set(this.#own, Math.max(ownMs, timeOf(this.#own)));
    known.stale = writers.filter((field) => timeOf(field) < nowMs - limits.bridgeMarkKeptMs);
    // A bridge that saw none of the lost marks learns of the loss from the field `lost`.
    let lost = fields.get("lost") ?? "";
    let isNew = known.lost !== undefined && lost !== known.lost && lost !== "";
    const seenMs = Math.max(0, ...before.map(([, ms]) => ms));
    if (hasLost && !(isNew && Number(lost.split(" ")[1]) >= seenMs)) {
      const span = `${Math.max(0, ...times.filter((ms) => ms <= seenMs))} ${nowMs}`;
      const isTold = await engine.try(key, (redis) => redis.hset(key, "lost", span), "write");
      [known.lost, lost, isNew] = [isTold === undefined ? lost : span, span, true];
    } else known.lost = lost;
    const [fromMs = 0, untilMs = 0] = lost.split(" ").map((ms) => Number(ms) || 0);
    const newestMs = Math.max(...times);
    const reading = {
      part,
      nowMs,
      idleMs: newestMs === 0 ? Number.POSITIVE_INFINITY : nowMs - newestMs,
      writers: writers
        .filter((field) => timeOf(field) > nowMs - 3 * limits.bridgeMarkMs)
        .map((field) => field.slice(writerPrefix.length)),
      loss: isNew ? { fromMs, untilMs, shard: engine.shardOf(key)?.name ?? "" } : undefined,
      meta: fields.get("meta"),
    };
    return [reading];
  }

  #keyOf(part: number): string {
    return `${this.#prefix}{${tagOf(part)}}`;
  }

  #knownOf(part: number): Known {
    const never = Number.NEGATIVE_INFINITY;
    const fresh = { times: new Map(), lost: undefined, markedMs: never, stale: [] };
    return this.#known.getOrInsert(part, fresh);
  }
}
