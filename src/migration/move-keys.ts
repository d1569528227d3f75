/**
 * Copies keys between a Redis and the cluster, in either direction, while apps use both. The cluster
 * keeps a note with each key's version after the last run, so any host can do the next run.
 */
import { hash } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import type { Redis } from "ioredis";
import { importNotePrefix } from "../local/redis/sessions/key-patterns.ts";
import type { Endpoint } from "./endpoint.ts";
import {
  type Change,
  Conflict,
  type Content,
  changedItemsOf,
  KeyAccess,
  NativeSession,
  NotMoved,
  partlyChanged,
} from "./key-access.ts";
import { KeyCost } from "./key-cost.ts";
import { limits } from "./limits.ts";
import {
  type Note,
  Notes,
  noteBytes,
  notesDatabase,
  prefixOfNotes,
  prefixOfServer,
} from "./notes.ts";
import { noRoomError, SidecarRoom } from "./sidecar-room.ts";
import { isAsNoted, merge, type Outcome, type Version } from "./three-way.ts";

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
  // Other nodes may still hold the renewals of the apps' last requests. If one arrived after its key
  // was noted, a later import would take it for a change, and ignore saves and logouts in Redis.
  if (move.direction === "export") await pause(limits.migrationRenewalWaitMs);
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
  const prefix = prefixOfServer(move.redis);
  for await (const page of scan(move.sidecar, notes, `${prefix}[1-9]*`)) {
    for (const note of page)
      databases.add(Number.parseInt(note.toString().slice(prefix.length), 10));
  }
  return [...databases];
}

async function* scan(
  endpoint: Endpoint,
  connection: Redis,
  pattern: string,
): AsyncGenerator<Buffer[]> {
  let cursor = "0";
  do {
    const page = connection.scanBuffer(cursor, "MATCH", pattern, "COUNT", 1_000);
    const [next, keys] = await endpoint.ask(page);
    cursor = next.toString();
    yield keys;
  } while (cursor !== "0");
}

/** Yields each key of the source once, and then the keys of the last run that the source no longer has. */
async function* keysOf(
  move: Move,
  source: Endpoint,
  database: number,
  isFirstRun: boolean,
): AsyncGenerator<Buffer[]> {
  const seen = new Set<string>();
  const isNew = (key: Buffer) => {
    const text = key.toString("latin1");
    const name = text.length > limits.migrationSeenBytesMax ? hash("sha256", key, "base64") : text;
    return !seen.has(name) && seen.add(name) && !text.startsWith(importNotePrefix);
  };
  for (const node of await source.primaries(database)) {
    for await (const page of scan(source, node, move.pattern)) yield page.filter(isNew);
  }
  if (isFirstRun) return;
  for await (const page of notedKeys(move, database)) yield page.filter(isNew);
}

async function* notedKeys(move: Move, database: number): AsyncGenerator<Buffer[]> {
  const prefix = prefixOfNotes(move.redis, database);
  const notes = await move.sidecar.connect(notesDatabase);
  for await (const page of scan(move.sidecar, notes, prefix + move.pattern)) {
    if (page.length > 0) yield page.map((note) => note.subarray(prefix.length));
  }
}

async function* inBatches(
  pages: AsyncIterable<Buffer[]>,
  size: { readonly keys: number },
): AsyncGenerator<Buffer[]> {
  const waiting: Buffer[] = [];
  for await (const page of pages) {
    waiting.push(...page);
    while (waiting.length >= size.keys) yield waiting.splice(0, size.keys);
  }
  while (waiting.length > 0) yield waiting.splice(0, size.keys);
}

/** Returns false if keys were left out for lack of room. */
async function moveDatabase(move: Move, database: number, summary: Summary): Promise<boolean> {
  const [source, target] =
    move.direction === "import" ? [move.redis, move.sidecar] : [move.sidecar, move.redis];
  const size: { keys: number } = { keys: limits.migrationBatchKeys };
  const isFirstRun = (await notedKeys(move, database).next()).done === true;
  const batches = inBatches(keysOf(move, source, database, isFirstRun), size);
  const isGuarded = move.direction === "import" && !move.mayEvict;
  const room = isGuarded ? await SidecarRoom.open(move.sidecar) : undefined;
  const work = async () => {
    const [from, to] = [new KeyAccess(source, database), new KeyAccess(target, database)];
    const prefix = prefixOfNotes(move.redis, database);
    const notes = new Notes(move.sidecar, prefix, move.isFresh || isFirstRun);
    const mover = new Mover({ from, to, target, notes, room, database }, summary);
    for await (const keys of batches) {
      const bytesBefore = from.bytesRead;
      await mover.move(keys);
      // Batches of small values grow, since each costs several round trips.
      const isSmall = from.bytesRead - bytesBefore < limits.migrationBatchBytes;
      size.keys = isSmall
        ? Math.min(2 * size.keys, limits.migrationBatchKeysMax)
        : limits.migrationBatchKeys;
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

/** A key as the source has it, and as its note from the last run describes it. */
interface Found<Base = Version> {
  readonly key: Buffer;
  readonly source: Content | NotMoved | undefined;
  readonly base: Base | undefined;
}

function isSettled({ source, base }: Found<Note>, nowMs: number): boolean {
  if (source === undefined || source instanceof NotMoved || base === undefined) return false;
  return !base.needsRenewal && isAsNoted(source, base, nowMs);
}

/** Like `Promise.all`, but leaves no request in flight after a failure. */
async function both<One, Other>(one: Promise<One>, other: Promise<Other>): Promise<[One, Other]> {
  await Promise.allSettled([one, other]);
  return [await one, await other];
}

function costOf(database: number, key: Buffer, content: Content): KeyCost {
  const cost = new KeyCost(database, key.toString("latin1"), content.type);
  for (const [name, value] of content.items) cost.add(name, value.length);
  return cost;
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

  /** A failed batch is retried in parts and then key by key, so that one key cannot block the others. */
  async move(keys: readonly Buffer[], tries = 1): Promise<void> {
    try {
      await this.#moveTogether(keys);
    } catch (error) {
      if (!(error instanceof Conflict || error instanceof NotMoved)) throw error;
      const count = keys.length > limits.migrationBatchKeys ? limits.migrationBatchKeys : 1;
      if (keys.length > 1) {
        for (let at = 0; at < keys.length; at += count) await this.move(keys.slice(at, at + count));
      } else if (error instanceof NotMoved) this.#countNotMoved(error.message);
      else if (tries < limits.migrationTriesMax) await this.move(keys, tries + 1);
      else this.#countNotMoved("that kept changing during the copy");
    }
  }

  async #moveTogether(keys: readonly Buffer[]): Promise<void> {
    const { from, notes, target } = this.#route;
    const [bases, sources] = await both(notes.get(keys), from.read(keys));
    const all = keys.map((key, at) => ({ key, source: sources[at], base: bases[at] }));
    // A repeated import need not look at most keys in the cluster. An export does, to notice an emptied Redis.
    const nowMs = Date.now();
    const open = target.isSidecar ? all.filter((each) => !isSettled(each, nowMs)) : all;
    if (open.length > 0) await this.#copy(open);
    this.#summary.counts.unchanged += all.length - open.length;
  }

  /** `written` is the part of a collection that the last call has written, and still watches. */
  async #copy(found: readonly Found[], written?: Content): Promise<void> {
    const { to, notes, room, database } = this.#route;
    const keys = found.map(({ key }) => key);
    if (written === undefined) await to.watch(keys);
    const targets = written === undefined ? await to.read(keys) : [written];
    const notMoved: NotMoved[] = [];
    const steps = found.flatMap(({ key, source, base }, at): Step[] => {
      const target = targets[at];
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
    const part = this.#firstPartOf(steps);
    let taken = part ? [part] : steps.filter(({ outcome }) => outcome !== "kept");
    const growth = room === undefined ? 0 : this.#growthOf(taken);
    const refused = await this.#route.target.serialized(async () => {
      // Logouts need no room, and must reach a full sidecar too.
      if (growth > 0 && (await room?.fits(growth)) === false)
        taken = taken.filter(({ outcome }) => outcome === "removed");
      const changes = taken.filter(({ outcome }) => outcome !== "unchanged");
      const refused = await to.write(changes, part?.key);
      await notes.set(taken.filter(({ key }) => !refused.has(key)));
      if (this.#route.target.isSidecar) await notes.markSessions(database, taken);
      return refused;
    });
    for (const { message } of [...notMoved, ...refused.values()]) this.#countNotMoved(message);
    if (part !== undefined && taken.length > 0 && refused.size === 0) {
      await this.#copy(
        found.map((each) => ({ ...each, base: part.after })),
        part.after,
      );
      return;
    }
    for (const { key, before, outcome } of steps) {
      if (!refused.has(key)) this.#summary.counts[outcome] += 1;
      if (outcome === "kept" && before === undefined) this.#summary.deleted += 1;
    }
  }

  /**
   * A long transaction would block a sidecar, and outlast its lease. So a large collection is written
   * in parts, each with its own note, from which a later run can go on.
   */
  #firstPartOf(steps: readonly Step[]): Step | undefined {
    const { target, database } = this.#route;
    const copied = target.isSidecar ? steps.filter(({ outcome }) => outcome === "copied") : [];
    const items = copied.reduce((sum, step) => sum + changedItemsOf(step).length, 0);
    const [step] = copied;
    if (items <= limits.migrationItemsPerTransactionMax || step?.after === undefined)
      return undefined;
    if (steps.length > 1) throw new Conflict();
    if (costOf(database, step.key, step.after).isTooLarge(true)) throw new NotMoved("too large");
    return { ...step, after: partlyChanged(step, limits.migrationItemsPerTransactionMax) };
  }

  /** Returns the memory that these steps add to a sidecar. A key that it will refuse adds none. */
  #growthOf(steps: readonly Step[]): number {
    const { database, notes } = this.#route;
    const bytesOf = (key: Buffer, content: Content | undefined) => {
      if (content === undefined) return 0;
      const cost = costOf(database, key, content);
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
