import { createHash } from "node:crypto";
import { endName } from "../../base/stored-names.ts";
import type { Session } from "../../client/connect.ts";
import { wrongOption } from "../../client/option-values.ts";
import type { Attribute } from "./attributes.ts";
import { asDuration } from "./durations.ts";
import { endOf, isOver } from "./fixed-end.ts";
import type { SessionEngine } from "./session-engine.ts";

export interface Entry {
  readonly key: string;
  readonly value: string;
  /** In milliseconds since 1970, or undefined if the entry lives for as long as it is used. */
  readonly endMs: number | undefined;
}

export interface SetOptions {
  /** Seconds until the entry expires. Without it, the store's idle timeout applies. */
  readonly ttl: unknown;
  /** Whether a write is dropped if the key was removed, so that a slow request cannot undo a logout. */
  readonly isRemovalFinal: boolean;
  readonly owner?: string | undefined;
}

const digestMark = "#";
/** The attribute that every entry has. */
const sign = "value";

/**
 * A key-value store of strings, for frameworks that store each session as a whole. An entry is a
 * session with the attribute `value`, so of two parallel writes the later one wins.
 */
export class KeyValues {
  readonly #engine: SessionEngine;
  readonly #idleMs: number;

  /** `idleMs` is the idle timeout of entries without a fixed end. */
  constructor(engine: SessionEngine, idleMs: number) {
    this.#engine = engine;
    this.#idleMs = idleMs;
  }

  /** Returns a value, and renews its idle timeout unless it has a fixed end. */
  async get(key: string): Promise<string | null> {
    const engine = this.#engine;
    const id = this.#idOf(key);
    const loaded = await engine.load(id, undefined);
    if (typeof loaded === "string") return null;
    const entry = entryOf(loaded);
    if (entry === undefined) return null;
    if (entry.endMs === undefined)
      await engine.touch(engine.baselineOf(id, loaded, new Map(), this.#idleMs), this.#idleMs);
    return entry.value;
  }

  /** Returns false if the write was dropped. */
  async set(key: string, value: string, options: SetOptions): Promise<boolean> {
    if (typeof value !== "string") throw wrongOption("the value", value, "a string");
    const engine = this.#engine;
    const id = this.#idOf(key);
    const ttlMs = ttlMsOf(options.ttl);
    const attributes = new Map<string, Attribute>([["value", value]]);
    if (id !== key) attributes.set("key", key);
    if (ttlMs !== undefined) attributes.set(endName, Date.now() + ttlMs);
    const owner = options.owner && engine.sessions.ownerOf(options.owner);
    const wanted = { attributes, idleMs: ttlMs ?? this.#idleMs, owner };
    if (await engine.overwrite(id, wanted)) return true;
    if (options.isRemovalFinal) return false;
    // The app reuses its keys, so an earlier read of this key does not show that the write is a late save.
    engine.cutoff.loaded(id, undefined);
    await engine.save(engine.emptyBaseline(id, "absent"), wanted);
    return true;
  }

  async remove(key: string): Promise<void> {
    await this.#engine.destroy(this.#idOf(key));
  }

  /** Returns a value and removes it. Of all callers in the cluster, only one gets it. */
  async take(key: string): Promise<string | null> {
    const { client, sessions } = this.#engine;
    const taken = await client.take(sessions.idOf(this.#idOf(key)));
    return (taken && entryOf(taken)?.value) ?? null;
  }

  /** Adds 1, atomically in the cluster. Only the call that creates the counter sets its expiry. */
  async increment(key: string, ttl: unknown): Promise<number> {
    const { client, sessions } = this.#engine;
    const lifetime = { idleMs: 0, absoluteMs: ttlMsOf(ttl) ?? 0 };
    return client.increment(sessions.idOf(this.#idOf(key)), "value", lifetime);
  }

  /** Yields the entries of one user, apart from those with these keys, one page at a time. */
  async *pagesOf(owner: string, except: ReadonlySet<unknown>): AsyncGenerator<Entry[]> {
    for await (const page of this.#engine.sessions.ownPages({ owner, sign, except }))
      yield entriesIn(page).filter(({ key }) => !except.has(key));
  }

  /** Yields the keys that begin with `base`, one page at a time. */
  async *keysUnder(base: string): AsyncGenerator<string[]> {
    const { sessions } = this.#engine;
    // Other keys are not read, apart from those that are stored under their digest.
    const isPlain = sessions.canHold(base) && !base.startsWith(digestMark);
    for (const start of isPlain ? [digestMark, base] : [""]) {
      for await (const page of sessions.ownPages({ start, sign }))
        yield entriesIn(page).flatMap(({ key }) => (key.startsWith(base) ? key : []));
    }
  }

  /** A key that is not a valid id, or that looks like a digest, is stored under its digest. */
  #idOf(key: string): string {
    if (typeof key !== "string") throw wrongOption("the key", key, "a string");
    if (this.#engine.sessions.canHold(key) && !key.startsWith(digestMark)) return key;
    return digestMark + createHash("sha256").update(key, "utf16le").digest("base64url");
  }
}

function entriesIn(page: readonly Session[]): Entry[] {
  return page.flatMap((session) => entryOf(session) ?? []);
}

function entryOf(session: Session): Entry | undefined {
  const { key = session.id, value } = session.attributes;
  const isValue = typeof value === "string" || typeof value === "number";
  if (!isValue || isOver(session)) return undefined;
  return { key: String(key), value: String(value), endMs: endOf(session) };
}

/** Converts a TTL in seconds to milliseconds. Returns undefined if it is missing or 0 (no TTL). */
export function ttlMsOf(ttl: unknown): number | undefined {
  if (ttl === undefined || ttl === null || ttl === 0) return undefined;
  if (typeof ttl === "number" && ttl > 0) return asDuration(ttl * 1000);
  throw wrongOption("ttl", ttl, "a number of seconds");
}
