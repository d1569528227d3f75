import { hash, randomUUID } from "node:crypto";
import {
  importMarkOf,
  importMarksDatabase,
  importNotePrefix,
  parseSession,
} from "../base/import-marks.ts";
import { KeyCost } from "../local/redis/key-facts.ts";
import { limits as protocolLimits } from "../protocol/limits.ts";
import type { Endpoint } from "./endpoint.ts";
import { type Change, type Command, KeyAccess } from "./key-access.ts";
import { limits } from "./limits.ts";
import type { AnnouncedWrite, History, Side, Version } from "./three-way.ts";

export const notesDatabase = importMarksDatabase;
/** A note holds a digest, the key's end in milliseconds, and the hour in which it was written. */
const noteValueBytes = 22 + 1 + 13 + 1 + 6;
const hourMs = 3_600_000;

/** This stands for a key that does not exist. */
const noDigest = "-";
export const noteLifeMs = limits.migrationNoteMs + limits.migrationNoteRenewalMs;

export interface Note extends History {
  /** The start of the hour in which the note was written. */
  readonly writtenMs: number;
  readonly needsRenewal: boolean;
}

export function idOfServer(redis: Endpoint): string {
  return hash("sha256", redis.name).slice(0, 8);
}

/** Returns the prefix of the notes for this Redis. */
export function prefixOfServer(redis: Endpoint): string {
  return `${importNotePrefix}${idOfServer(redis)}:`;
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

/**
 * Stores each key's version from the last run in a key of the cluster, which is called its note.
 *
 * A note is `<digest> <end> <hour>`. If a key and its note cannot be written in one transaction, the
 * note first announces the write, by adding `<digest> <end> <side>`.
 */
export class Notes {
  readonly prefix: string;
  readonly #access: KeyAccess;

  constructor(sidecar: Endpoint, prefix: string) {
    this.prefix = prefix;
    this.#access = new KeyAccess(sidecar, notesDatabase);
  }

  async get(keys: readonly Buffer[]): Promise<(Note | undefined)[]> {
    const [notes] = await this.#access.ask([["MGET", ...keys.map((key) => this.#nameOf(key))]]);
    const renewedAfterMs = Date.now() - limits.migrationNoteRenewalMs;
    return (notes as (Buffer | null)[]).map((note): Note | undefined => {
      if (note === null) return undefined;
      // Releases up to 0.8.0 have written no hour.
      const [digest, endMs, hour = "0", nextDigest, nextEndMs, side] = note.toString().split(" ");
      const writtenMs = Number(hour) * hourMs;
      return {
        version: versionOf(digest, endMs),
        writtenMs,
        needsRenewal: side !== undefined || writtenMs < renewedAfterMs,
        announced:
          side === undefined
            ? undefined
            : { side: side as Side, version: versionOf(nextDigest, nextEndMs) },
      };
    });
  }

  /** Returns the command that notes this version of a key, and perhaps a write that is to follow. */
  toSet(key: Buffer, version: Version | undefined, announced?: AnnouncedWrite): Command {
    const name = this.#nameOf(key);
    if (version === undefined && announced === undefined) return ["DEL", name];
    const next = announced ? ` ${textOf(announced.version)} ${announced.side}` : "";
    const value = `${textOf(version)} ${Math.floor(Date.now() / hourMs)}${next}`;
    return ["SET", name, value, "PX", `${noteLifeMs}`];
  }

  /** Returns the commands that renew the marks for the sessions among these keys, to outlast them. */
  async toMarkSessions(database: number, changes: readonly Change[]): Promise<Command[]> {
    const ends = new Map<string, number>();
    for (const { key, after } of changes) {
      if (after?.type !== "string" || !parseSession(after.items.get(""))) continue;
      const mark = importMarkOf(database, key.toString());
      ends.set(mark, Math.max(ends.get(mark) ?? 0, after.endMs));
    }
    const lefts = await this.#access.ask(Array.from(ends.keys(), (mark) => ["PTTL", mark]));
    return Array.from(ends, ([mark, endMs], at): Command => {
      const ttlMs = Math.max(Number(lefts[at]), endMs - Date.now() + limits.migrationNoteMs);
      const expiry =
        lefts[at] === -1 || ttlMs > protocolLimits.durationMsMax ? [] : ["PX", `${ttlMs}`];
      return ["SET", mark, randomUUID(), ...expiry];
    });
  }

  async run(commands: readonly Command[]): Promise<void> {
    await this.#access.ask(commands);
  }

  #nameOf(key: Buffer): Buffer {
    return Buffer.concat([Buffer.from(this.prefix), key]);
  }
}

function textOf(version: Version | undefined): string {
  return version === undefined ? `${noDigest} 0` : `${version.digest} ${version.endMs}`;
}

function versionOf(digest = noDigest, endMs = "0"): Version | undefined {
  return digest === noDigest ? undefined : { digest, endMs: Number(endMs) };
}
