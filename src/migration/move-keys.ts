/**
 * Copies keys between a Redis and the cluster, in either direction, while apps use both. What each key
 * was like after the last run is noted in the cluster, so any host can do the next run.
 */
import { createHash } from "node:crypto";
import type { Redis } from "ioredis";
import { limits as protocolLimits } from "../protocol/limits.ts";
import type { Endpoint } from "./endpoint.ts";
import { type Change, type Command, Conflict, KeyAccess, NotMoved } from "./key-access.ts";
import { limits } from "./limits.ts";
import { merge, type Outcome, type Version } from "./three-way.ts";

const notesDatabase = 15;
const notesPrefix = "sessioncast:moved:";

export interface Move {
  readonly direction: "import" | "export";
  readonly redis: Endpoint;
  readonly sidecar: Endpoint;
  /** Undefined: all that have keys, or had some at the last run. */
  readonly database: number | undefined;
  readonly pattern: string;
  /** Whether the notes of earlier runs do not count. */
  readonly isFresh: boolean;
  readonly onProgress: (summary: Summary) => void;
}

export interface Summary {
  readonly counts: Record<Outcome, number>;
  /** How many of the kept keys the target has deleted, or lost. */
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
    for (const database of databases) {
      await moveDatabase(move, database, summary);
      for (const endpoint of [move.redis, move.sidecar]) endpoint.close();
    }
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
    const first = await scan(move.sidecar, notes, `${prefixOf(move, database)}*`).next();
    if (!first.done) databases.add(database);
  }
  return [...databases];
}

function prefixOf({ redis }: Move, database: number): string {
  const server = createHash("sha256").update(redis.name).digest("hex").slice(0, 8);
  return `${notesPrefix}${server}:${database}:`;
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

/** The keys of the source, and then those of the last run that it no longer has. Each comes once. */
async function* keysOf(move: Move, source: Endpoint, database: number): AsyncGenerator<Buffer> {
  const seen = new Set<string>();
  const isNew = (key: Buffer) => {
    const digest = createHash("sha256").update(key).digest().toString("latin1", 0, 16);
    return !seen.has(digest) && seen.add(digest) && !key.toString().startsWith(notesPrefix);
  };
  for (const node of await source.primaries(database)) {
    for await (const key of scan(source, node, move.pattern)) if (isNew(key)) yield key;
  }
  const prefix = prefixOf(move, database);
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

async function moveDatabase(move: Move, database: number, summary: Summary): Promise<void> {
  const [source, target] =
    move.direction === "import" ? [move.redis, move.sidecar] : [move.sidecar, move.redis];
  const batches = inBatches(keysOf(move, source, database));
  const work = async () => {
    const [from, to] = [new KeyAccess(source, database), new KeyAccess(target, database)];
    const mover = new Mover(from, to, new Notes(move, database), summary);
    for await (const keys of batches) {
      await mover.move(keys);
      move.onProgress(summary);
    }
  };
  const results = await Promise.allSettled(Array.from({ length: limits.migrationWorkers }, work));
  for (const result of results) if (result.status === "rejected") throw result.reason;
}

/** Moves one batch after the other, and counts what becomes of each key. */
class Mover {
  readonly #from: KeyAccess;
  readonly #to: KeyAccess;
  readonly #notes: Notes;
  readonly #summary: Summary;

  constructor(from: KeyAccess, to: KeyAccess, notes: Notes, summary: Summary) {
    this.#from = from;
    this.#to = to;
    this.#notes = notes;
    this.#summary = summary;
  }

  /** A batch that fails is moved key by key, so that one key holds up no other. */
  async move(keys: readonly Buffer[], tries = 1): Promise<void> {
    try {
      await this.#moveTogether(keys);
    } catch (error) {
      if (!(error instanceof Conflict || error instanceof NotMoved)) throw error;
      if (keys.length > 1) for (const key of keys) await this.move([key]);
      else if (error instanceof NotMoved) this.#countNotMoved(error.message);
      else if (tries < limits.migrationTriesMax) await this.move(keys, tries + 1);
      else this.#countNotMoved("changing all the time");
    }
  }

  async #moveTogether(keys: readonly Buffer[]): Promise<void> {
    const bases = await this.#notes.get(keys);
    await this.#to.watch(keys);
    const [sources, targets] = [await this.#from.read(keys), await this.#to.read(keys)];
    const notMoved: NotMoved[] = [];
    const steps = keys.flatMap((key, at): (Change & { outcome: Outcome })[] => {
      const [source, target, base] = [sources[at], targets[at], bases[at]];
      if (source instanceof NotMoved) notMoved.push(source);
      else if (target instanceof NotMoved) notMoved.push(target);
      else {
        const outcome = merge({ source, target, base }, Date.now());
        return [{ key, before: target, after: source, outcome }];
      }
      return [];
    });
    const taken = steps.filter(({ outcome }) => outcome !== "kept");
    const refused = await this.#to.write(taken.filter(({ outcome }) => outcome !== "unchanged"));
    await this.#notes.set(taken.filter(({ key }) => !refused.has(key)));
    for (const { message } of [...notMoved, ...refused.values()]) this.#countNotMoved(message);
    for (const { key, before, outcome } of steps) {
      if (!refused.has(key)) this.#summary.counts[outcome] += 1;
      if (outcome === "kept" && before === undefined) this.#summary.deleted += 1;
    }
  }

  #countNotMoved(reason: string): void {
    const { notMoved } = this.#summary;
    notMoved.set(reason, (notMoved.get(reason) ?? 0) + 1);
  }
}

/** The versions of the last run, as keys of the cluster. */
class Notes {
  readonly #access: KeyAccess;
  readonly #prefix: Buffer;
  readonly #isFresh: boolean;

  constructor(move: Move, database: number) {
    this.#access = new KeyAccess(move.sidecar, notesDatabase);
    this.#prefix = Buffer.from(prefixOf(move, database));
    this.#isFresh = move.isFresh;
  }

  async get(keys: readonly Buffer[]): Promise<(Version | undefined)[]> {
    const names = keys.map((key) => this.#nameOf(key));
    if (this.#isFresh) return [];
    const [notes] = await this.#access.ask([["MGET", ...names]]);
    return (notes as (Buffer | null)[]).map((note) => {
      const [digest, endMs] = note?.toString().split(" ") ?? [];
      return digest === undefined ? undefined : { digest, endMs: Number(endMs) };
    });
  }

  async set(changes: readonly Change[]): Promise<void> {
    const commands = changes.map(({ key, after }): Command => {
      const name = this.#nameOf(key);
      if (after === undefined) return ["DEL", name];
      return ["SET", name, `${after.digest} ${after.endMs}`, "PX", `${limits.migrationNoteMs}`];
    });
    await this.#access.ask(commands);
  }

  #nameOf(key: Buffer): Buffer {
    if (this.#prefix.length + key.length > protocolLimits.redisKeyBytesMax)
      throw new NotMoved("too long");
    return Buffer.concat([this.#prefix, key]);
  }
}
