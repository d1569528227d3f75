/**
 * Copies keys between a Redis and the cluster, in either direction, while apps use both. What each key
 * was like after the last run is noted in the cluster, so any host can do the next run.
 */
import { createHash } from "node:crypto";
import type { Redis } from "ioredis";
import { OperatorError } from "../base/operator-error.ts";
import { limits } from "../protocol/limits.ts";
import type { Endpoint } from "./endpoint.ts";
import { Conflict, KeyAccess, LeftOut } from "./key-access.ts";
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
  readonly onProgress: (summary: Summary) => void;
}

export interface Summary {
  readonly counts: Record<Outcome, number>;
  /** The number of keys for each reason. */
  readonly leftOut: Map<string, number>;
}

export async function moveKeys(move: Move): Promise<Summary> {
  const counts = { copied: 0, removed: 0, prolonged: 0, unchanged: 0, kept: 0 };
  const summary: Summary = { counts, leftOut: new Map() };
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
  const info = await (await move.redis.connect(0)).info("keyspace");
  for (const [, database, keys] of info.matchAll(/^db(\d+):keys=(\d+)/gm)) {
    if (Number(database) <= notesDatabase) databases.add(Number(database));
    else summary.leftOut.set(`in database ${database}, above 15`, Number(keys));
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
    const [next, keys] = await connection
      .scanBuffer(cursor, "MATCH", pattern, "COUNT", 1_000)
      .catch((error) => {
        throw endpoint.failure(error);
      });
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

async function moveDatabase(move: Move, database: number, summary: Summary): Promise<void> {
  const [source, target] =
    move.direction === "import" ? [move.redis, move.sidecar] : [move.sidecar, move.redis];
  const notes = new Notes(
    move.sidecar,
    await move.sidecar.connect(notesDatabase),
    prefixOf(move, database),
  );
  const keys = keysOf(move, source, database);
  const work = async () => {
    const [from, to] = [new KeyAccess(source, database), new KeyAccess(target, database)];
    for await (const key of keys) {
      try {
        summary.counts[await moveKey(key, from, to, notes)] += 1;
      } catch (error) {
        if (!(error instanceof LeftOut)) throw error;
        summary.leftOut.set(error.message, (summary.leftOut.get(error.message) ?? 0) + 1);
      }
      move.onProgress(summary);
    }
  };
  const results = await Promise.allSettled(Array.from({ length: limits.migrationWorkers }, work));
  for (const result of results) if (result.status === "rejected") throw result.reason;
}

async function moveKey(
  key: Buffer,
  from: KeyAccess,
  to: KeyAccess,
  notes: Notes,
): Promise<Outcome> {
  for (let tries = 0; tries < limits.migrationTriesMax; tries++) {
    try {
      const [source, target, base] = [
        await from.read(key),
        await to.read(key),
        await notes.get(key),
      ];
      const outcome = merge({ source, target, base }, Date.now());
      if (outcome === "kept") return outcome;
      if (outcome !== "unchanged") await to.write(key, target, source);
      await notes.set(key, source);
      return outcome;
    } catch (error) {
      if (!(error instanceof Conflict)) throw error;
    }
  }
  throw new LeftOut("changing all the time");
}

/** The versions of the last run, as keys of the cluster. */
class Notes {
  readonly #sidecar: Endpoint;
  readonly #connection: Redis;
  readonly #prefix: Buffer;

  constructor(sidecar: Endpoint, connection: Redis, prefix: string) {
    this.#sidecar = sidecar;
    this.#connection = connection;
    this.#prefix = Buffer.from(prefix);
  }

  async get(key: Buffer): Promise<Version | undefined> {
    const note = await this.#connection.get(this.#keyOf(key)).catch(this.#fail);
    const [digest, endMs] = note?.split(" ") ?? [];
    return digest === undefined ? undefined : { digest, endMs: Number(endMs) };
  }

  async set(key: Buffer, version: Version | undefined): Promise<void> {
    const [connection, name] = [this.#connection, this.#keyOf(key)];
    const note = version && `${version.digest} ${version.endMs}`;
    const reply = note
      ? connection.set(name, note, "PX", limits.migrationNoteMs)
      : connection.del(name);
    await reply.catch(this.#fail);
  }

  #keyOf(key: Buffer): Buffer {
    if (this.#prefix.length + key.length > limits.redisKeyBytesMax) throw new LeftOut("too long");
    return Buffer.concat([this.#prefix, key]);
  }

  readonly #fail = (error: unknown): never => {
    throw error instanceof OperatorError ? error : this.#sidecar.failure(error);
  };
}
