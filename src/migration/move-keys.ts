/**
 * Copies keys between a Redis and the cluster, in either direction, while apps use both. The cluster
 * keeps a note with each key's version after the last run, so any host can do the next run.
 */
import { createHash } from "node:crypto";
import type { Redis } from "ioredis";
import { importNotePrefix } from "../local/redis/sessions/key-patterns.ts";
import type { Endpoint } from "./endpoint.ts";
import {
  type Change,
  Conflict,
  type Content,
  KeyAccess,
  NativeSession,
  NotMoved,
} from "./key-access.ts";
import { KeyCost } from "./key-cost.ts";
import { limits } from "./limits.ts";
import { Notes, noteBytes, notesDatabase, prefixOfNotes } from "./notes.ts";
import { noRoomError, SidecarRoom } from "./sidecar-room.ts";
import { merge, type Outcome } from "./three-way.ts";

export interface Move {
  readonly direction: "import" | "export";
  readonly redis: Endpoint;
  readonly sidecar: Endpoint;
  /** Undefined means all databases that have keys, or had some at the last run. */
  readonly database: number | undefined;
  readonly pattern: string;
  /** Whether the notes of earlier runs are ignored. */
  readonly isFresh: boolean;
  /** Whether a full sidecar may evict other keys for those of an import. */
  readonly mayEvict: boolean;
  readonly onProgress: (summary: Summary) => void;
}

export interface Summary {
  readonly counts: Record<Outcome, number>;
  /** The number of `kept` keys that the target has deleted or lost. */
  deleted: number;
  /** The number of keys for each reason. */
  readonly notMoved: Map<string, number>;
}

export async function moveKeys(move: Move): Promise<Summary> {
  const counts = { copied: 0, removed: 0, prolonged: 0, unchanged: 0, kept: 0 };
  const summary: Summary = { counts, deleted: 0, notMoved: new Map() };
  try {
    const databases =
      move.database === undefined ? await databasesOf(move, summary) : [move.database];
    let hasFitted = true;
    for (const database of databases) {
      if (!(await moveDatabase(move, database, summary))) hasFitted = false;
      for (const endpoint of [move.redis, move.sidecar]) endpoint.close();
    }
    if (!hasFitted) throw noRoomError();
    return summary;
  } finally {
    for (const endpoint of [move.redis, move.sidecar]) endpoint.close();
  }
}

async function databasesOf(move: Move, summary: Summary): Promise<number[]> {
  const databases = new Set([0]);
  for (const [database, keys] of await move.redis.databases()) {
    if (database <= notesDatabase) databases.add(database);
    else summary.notMoved.set(`in database ${database}, above 15`, keys);
  }
  const notes = await move.sidecar.connect(notesDatabase);
  for (let database = 1; database <= notesDatabase; database++) {
    const first = await scan(move.sidecar, notes, `${prefixOfNotes(move.redis, database)}*`).next();
    if (!first.done) databases.add(database);
  }
  return [...databases];
}

async function* scan(
  endpoint: Endpoint,
  connection: Redis,
  pattern: string,
): AsyncGenerator<Buffer> {
  let cursor = "0";
  do {
    const page = connection.scanBuffer(cursor, "MATCH", pattern, "COUNT", 1_000);
    const [next, keys] = await endpoint.ask(page);
    cursor = next.toString();
    yield* keys;
  } while (cursor !== "0");
}

/** Yields each key of the source once, and then the keys of the last run that the source no longer has. */
async function* keysOf(move: Move, source: Endpoint, database: number): AsyncGenerator<Buffer> {
  const seen = new Set<string>();
  const isNew = (key: Buffer) => {
    const digest = createHash("sha256").update(key).digest().toString("latin1", 0, 16);
    return !seen.has(digest) && seen.add(digest) && !key.toString().startsWith(importNotePrefix);
  };
  for (const node of await source.primaries(database)) {
    for await (const key of scan(source, node, move.pattern)) if (isNew(key)) yield key;
  }
  const prefix = prefixOfNotes(move.redis, database);
  const notes = await move.sidecar.connect(notesDatabase);
  for await (const note of scan(move.sidecar, notes, prefix + move.pattern)) {
    if (isNew(note.subarray(prefix.length))) yield note.subarray(prefix.length);
  }
}

async function* inBatches(keys: AsyncIterable<Buffer>): AsyncGenerator<Buffer[]> {
  const batch: Buffer[] = [];
  for await (const key of keys) {
    if (batch.push(key) === limits.migrationBatchKeys) yield batch.splice(0);
  }
  if (batch.length > 0) yield batch;
}

/** Returns false if keys were left out for lack of room. */
async function moveDatabase(move: Move, database: number, summary: Summary): Promise<boolean> {
  const [source, target] =
    move.direction === "import" ? [move.redis, move.sidecar] : [move.sidecar, move.redis];
  const batches = inBatches(keysOf(move, source, database));
  const isGuarded = move.direction === "import" && !move.mayEvict;
  const room = isGuarded ? await SidecarRoom.open(move.sidecar) : undefined;
  const work = async () => {
    const [from, to] = [new KeyAccess(source, database), new KeyAccess(target, database)];
    const notes = new Notes(move.sidecar, prefixOfNotes(move.redis, database), move.isFresh);
    const mover = new Mover({ from, to, target, notes, room, database }, summary);
    for await (const keys of batches) {
      await mover.move(keys);
      move.onProgress(summary);
    }
  };
  const results = await Promise.allSettled(Array.from({ length: limits.migrationWorkers }, work));
  for (const result of results) if (result.status === "rejected") throw result.reason;
  await room?.fits(0);
  return room?.isShort !== true;
}

interface Route {
  readonly from: KeyAccess;
  readonly to: KeyAccess;
  readonly target: Endpoint;
  readonly notes: Notes;
  /** It is undefined if the target is a Redis, or may evict. */
  readonly room: SidecarRoom | undefined;
  readonly database: number;
}

interface Step extends Change {
  readonly outcome: Outcome;
  readonly hasNote: boolean;
}

/** Moves one batch at a time, and counts the outcome for each key. */
class Mover {
  readonly #route: Route;
  readonly #summary: Summary;

  constructor(route: Route, summary: Summary) {
    this.#route = route;
    this.#summary = summary;
  }

  /** A failed batch is retried key by key, so that one key cannot block the others. */
  async move(keys: readonly Buffer[], tries = 1): Promise<void> {
    try {
      await this.#moveTogether(keys);
    } catch (error) {
      if (!(error instanceof Conflict || error instanceof NotMoved)) throw error;
      if (keys.length > 1) for (const key of keys) await this.move([key]);
      else if (error instanceof NotMoved) this.#countNotMoved(error.message);
      else if (tries < limits.migrationTriesMax) await this.move(keys, tries + 1);
      else this.#countNotMoved("that kept changing during the copy");
    }
  }

  async #moveTogether(keys: readonly Buffer[]): Promise<void> {
    const { from, to, notes, room, database } = this.#route;
    const bases = await notes.get(keys);
    await to.watch(keys);
    const [sources, targets] = [await from.read(keys), await to.read(keys)];
    const notMoved: NotMoved[] = [];
    const steps = keys.flatMap((key, at): Step[] => {
      const [source, target, base] = [sources[at], targets[at], bases[at]];
      if (source instanceof NotMoved) notMoved.push(source);
      else if (target instanceof NativeSession && base !== undefined) {
        // A store for Node has saved this session since it was imported.
        return [{ key, before: source, after: source, outcome: "kept", hasNote: true }];
      } else if (target instanceof NotMoved) notMoved.push(target);
      else {
        const outcome = merge({ source, target, base }, Date.now());
        return [{ key, before: target, after: source, outcome, hasNote: base !== undefined }];
      }
      return [];
    });
    let taken = steps.filter(({ outcome }) => outcome !== "kept");
    const growth = room === undefined ? 0 : this.#growthOf(taken);
    const refused = await this.#route.target.serialized(async () => {
      // Logouts need no room, and must reach a full sidecar too.
      if (growth > 0 && (await room?.fits(growth)) === false)
        taken = taken.filter(({ outcome }) => outcome === "removed");
      const refused = await to.write(taken.filter(({ outcome }) => outcome !== "unchanged"));
      await notes.set(taken.filter(({ key }) => !refused.has(key)));
      if (this.#route.target.isSidecar) await notes.markSessions(database, taken);
      return refused;
    });
    for (const { message } of [...notMoved, ...refused.values()]) this.#countNotMoved(message);
    for (const { key, before, outcome } of steps) {
      if (!refused.has(key)) this.#summary.counts[outcome] += 1;
      if (outcome === "kept" && before === undefined) this.#summary.deleted += 1;
    }
  }

  /** Returns the memory that these steps add to a sidecar. A key that it will refuse adds none. */
  #growthOf(steps: readonly Step[]): number {
    const { database, notes } = this.#route;
    const bytesOf = (key: Buffer, content: Content | undefined) => {
      if (content === undefined) return 0;
      const cost = new KeyCost(database, key.toString("latin1"), content.type);
      for (const [name, value] of content.items) cost.add(name, value.length);
      // The sidecar may have a rule for any key.
      return cost.isTooLarge(true) ? 0 : cost.bytes;
    };
    let bytes = 0;
    for (const { key, before, after, outcome, hasNote } of steps) {
      if (outcome === "copied") bytes += bytesOf(key, after) - bytesOf(key, before);
      if (after !== undefined && !hasNote) bytes += noteBytes(notes.prefix, key);
    }
    return bytes;
  }

  #countNotMoved(reason: string): void {
    const { notMoved } = this.#summary;
    notMoved.set(reason, (notMoved.get(reason) ?? 0) + 1);
  }
}
