import { LRUCache } from "lru-cache";
import { limits } from "../local/protocol/limits.ts";
import { MsgpackReader } from "../local/protocol/msgpack-reader.ts";
import { checkNames, countOption, type Size, sizeOption } from "./option-values.ts";
import { decodeSession, type Session } from "./session.ts";

export interface NearCacheOptions {
  /** The maximum number of cached sessions. */
  readonly maxCount: number;
  /**
   * The cache's maximum size, based on the sessions' encoded size: bytes, or a string such as
   * "50MB".
   */
  readonly maxBytes: Size;
}

export interface NearCacheStats {
  /** Reads that the cache answered. */
  readonly hits: number;
  /** Reads that the sidecar answered. */
  readonly misses: number;
  readonly count: number;
  readonly bytes: number;
}

/** The estimated memory of an entry without its reply, rounded up. */
const entryBytes = 300;

/** A session as the sidecar has sent it. From its second read on, it is also kept as an object. */
interface Entry {
  readonly reply: Buffer;
  readonly stamp: string;
  readonly expiresAt: number;
  /** The frozen object that all readers share, or null if the session cannot be frozen. */
  shared: Session | null | undefined;
}

/**
 * Caches sessions in the app's process, so that a read costs no system call. The sidecar reports
 * each change of a cached session (see `ChangeFeed`), so a copy is stale only while that report
 * travels. A paused sidecar reports nothing, so copies are used only for a second after its last
 * answer, and are dropped with the connection.
 */
export class NearCache {
  readonly countMax: number;
  readonly #entries: LRUCache<string, Entry>;
  readonly #reader = new MsgpackReader();
  #hits = 0;
  #misses = 0;

  /** Throws SESSIONCAST_INVALID. */
  constructor(options: NearCacheOptions) {
    checkNames("nearCache", options, ["maxCount", "maxBytes"]);
    const anyCount = { min: 1, max: Number.MAX_SAFE_INTEGER };
    const maxCount = countOption("nearCache.maxCount", options.maxCount, anyCount);
    const maxBytes = sizeOption("nearCache.maxBytes", options.maxBytes);
    this.countMax = Math.min(maxCount, limits.trackedPerClientMax / 2);
    // With the option `max`, the cache would wipe that many slots whenever it becomes empty.
    this.#entries = new LRUCache({
      maxSize: maxBytes,
      sizeCalculation: ({ reply }) => reply.length + entryBytes,
    });
  }

  get stats(): NearCacheStats {
    const { size, calculatedSize } = this.#entries;
    return { hits: this.#hits, misses: this.#misses, count: size, bytes: calculatedSize };
  }

  /**
   * Returns undefined unless there is a copy that surely includes the write `atLeast`. With
   * `mutable`, the caller gets an object of its own.
   */
  find(id: string, atLeast: string | undefined, mutable: boolean): Session | undefined {
    const entry = this.#entries.get(id);
    if (entry === undefined || (atLeast !== undefined && atLeast !== entry.stamp)) return undefined;
    if (Date.now() >= entry.expiresAt) {
      this.#entries.delete(id);
      return undefined;
    }
    this.#hits += 1;
    if (mutable || entry.shared === null) return this.#decode(id, entry.reply);
    entry.shared ??= this.#freeze(id, entry.reply);
    return entry.shared ?? this.#decode(id, entry.reply);
  }

  /** Keeps what the sidecar has answered just now, and returns it. */
  keep(id: string, reader: MsgpackReader, mutable: boolean): Session | undefined {
    this.#misses += 1;
    const rest = reader.rest();
    // The reply gets its own memory, since a slice of Node's pool would keep the whole pool alive.
    const reply = Buffer.allocUnsafeSlow(rest.length);
    rest.copy(reply);
    const session = decodeSession(id, reader);
    if (session === undefined || !reader.finished) return session;
    const { stamp, expiresAt = Number.POSITIVE_INFINITY } = session;
    const entry: Entry = { reply, stamp, expiresAt, shared: undefined };
    this.#entries.set(id, entry);
    if (this.#entries.size > this.countMax) this.#entries.pop();
    if (mutable) return session;
    entry.shared = deepFreeze(session) ? session : null;
    return entry.shared ?? this.#decode(id, reply);
  }

  drop(id: string): void {
    this.#entries.delete(id);
  }

  clear(): void {
    this.#entries.clear();
  }

  #freeze(id: string, reply: Buffer): Session | null {
    const session = this.#decode(id, reply);
    return session !== undefined && deepFreeze(session) ? session : null;
  }

  #decode(id: string, reply: Buffer): Session | undefined {
    this.#reader.reset(reply, 0, reply.length);
    return decodeSession(id, this.#reader);
  }
}

/**
 * Freezes all objects and arrays of a value. Returns false at one that cannot be frozen, such as a
 * Date, Map or Buffer. What was frozen until then stays so.
 */
function deepFreeze(value: unknown): boolean {
  if (typeof value !== "object" || value === null) return true;
  if (!Array.isArray(value) && Object.getPrototypeOf(value) !== Object.prototype) return false;
  if (Object.isFrozen(value)) return true;
  for (const part of Object.values(value)) if (!deepFreeze(part)) return false;
  Object.freeze(value);
  return true;
}
