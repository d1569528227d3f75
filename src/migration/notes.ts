import { createHash, randomUUID } from "node:crypto";
import { importMarkOf, importMarksDatabase, parseSession } from "../base/import-marks.ts";
import { importNotePrefix } from "../local/redis/sessions/key-patterns.ts";
import { limits as protocolLimits } from "../protocol/limits.ts";
import type { Endpoint } from "./endpoint.ts";
import { type Change, type Command, KeyAccess, NotMoved } from "./key-access.ts";
import { KeyCost } from "./key-cost.ts";
import { limits } from "./limits.ts";
import type { Version } from "./three-way.ts";

export const notesDatabase = importMarksDatabase;
/** A note holds a digest, the key's end in milliseconds, and the hour in which it was written. */
const noteValueBytes = 22 + 1 + 13 + 1 + 6;
const hourMs = 3_600_000;

export interface Note extends Version {
  readonly needsRenewal: boolean;
}

/** Returns the prefix of the notes for this Redis. */
export function prefixOfServer(redis: Endpoint): string {
  return `${importNotePrefix}${createHash("sha256").update(redis.name).digest("hex").slice(0, 8)}:`;
}

/** Returns the prefix of the notes for one database of this Redis. */
export function prefixOfNotes(redis: Endpoint, database: number): string {
  return `${prefixOfServer(redis)}${database}:`;
}

/** A note's name includes its key, and a key cannot be moved without a note. */
export function isTooLongForNote(prefix: string, key: Buffer): boolean {
  return prefix.length + key.length > protocolLimits.redisKeyBytesMax;
}

/** Returns the memory that a key's note takes in a sidecar. */
export function noteBytes(prefix: string, key: Buffer): number {
  const name = prefix + key.toString("latin1");
  return new KeyCost(notesDatabase, name, "string").add("", noteValueBytes).bytes;
}

/** Stores each key's version from the last run in a key of the cluster, which is called its note. */
export class Notes {
  readonly prefix: string;
  readonly #access: KeyAccess;
  readonly #isFresh: boolean;

  constructor(sidecar: Endpoint, prefix: string, isFresh: boolean) {
    this.prefix = prefix;
    this.#access = new KeyAccess(sidecar, notesDatabase);
    this.#isFresh = isFresh;
  }

  async get(keys: readonly Buffer[]): Promise<(Note | undefined)[]> {
    const names = keys.map((key) => this.#nameOf(key));
    if (this.#isFresh) return [];
    const [notes] = await this.#access.ask([["MGET", ...names]]);
    const renewedAfterMs = Date.now() - limits.migrationNoteRenewalMs;
    return (notes as (Buffer | null)[]).map((note) => {
      // Releases up to 0.8.0 have written no hour.
      const [digest, endMs, hour = "0"] = note?.toString().split(" ") ?? [];
      if (digest === undefined) return undefined;
      return { digest, endMs: Number(endMs), needsRenewal: Number(hour) * hourMs < renewedAfterMs };
    });
  }

  async set(changes: readonly Change[]): Promise<void> {
    const hour = Math.floor(Date.now() / hourMs);
    const ttlMs = String(limits.migrationNoteMs + limits.migrationNoteRenewalMs);
    const commands = changes.map(({ key, after }): Command => {
      const name = this.#nameOf(key);
      if (after === undefined) return ["DEL", name];
      return ["SET", name, `${after.digest} ${after.endMs} ${hour}`, "PX", ttlMs];
    });
    await this.#access.ask(commands);
  }

  /** Renews the marks for the sessions among these keys, so that they outlast them. */
  async markSessions(database: number, changes: readonly Change[]): Promise<void> {
    const ends = new Map<string, number>();
    for (const { key, after } of changes) {
      if (after?.type !== "string" || !parseSession(after.items.get(""))) continue;
      const mark = importMarkOf(database, key.toString());
      ends.set(mark, Math.max(ends.get(mark) ?? 0, after.endMs));
    }
    for (const [mark, endMs] of ends) {
      const [leftMs] = await this.#access.ask([["PTTL", mark]]);
      const ttlMs = Math.max(Number(leftMs), endMs - Date.now() + limits.migrationNoteMs);
      const expiry =
        leftMs === -1 || ttlMs > protocolLimits.durationMsMax ? [] : ["PX", `${ttlMs}`];
      await this.#access.ask([["SET", mark, randomUUID(), ...expiry]]);
    }
  }

  #nameOf(key: Buffer): Buffer {
    if (isTooLongForNote(this.prefix, key)) throw new NotMoved("whose name is too long");
    return Buffer.concat([Buffer.from(this.prefix), key]);
  }
}
