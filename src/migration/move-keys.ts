/**
 * Copies keys between a Redis and the cluster, in either direction, while apps use both. The cluster
 * keeps a note with each key's version after the last run, so any host can do the next run.
 */
import { hash } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { importNotePrefix } from "../base/import-marks.ts";
import { type LogoutRules, nodeSessionType } from "../local/redis/key-facts.ts";
import type { Endpoint } from "./endpoint.ts";
import { KeyAccess } from "./key-access.ts";
import { limits } from "./limits.ts";
import { Mover, Summary } from "./mover.ts";
import { Notes, notesDatabase, prefixOfNotes, prefixOfServer } from "./notes.ts";
import { acceptOtherNotes, refuseOtherAddress } from "./other-addresses.ts";
import { Runs } from "./runs.ts";
import { scan } from "./scan.ts";
import { noRoomError, SidecarRoom } from "./sidecar-room.ts";

export interface Move {
  readonly direction: "import" | "export";
  readonly redis: Endpoint;
  readonly sidecar: Endpoint;
  /** Undefined means all databases that have keys, or had some at the last run. */
  readonly database: number | undefined;
  readonly pattern: string;
  /** Whether the notes of earlier runs are deleted first, and every key that the target lacks is copied. */
  readonly isFresh: boolean;
  /** Whether a full sidecar may evict other keys for those of an import. */
  readonly mayEvict: boolean;
  /** They say which lists are no job queues, despite their names. */
  readonly rules: LogoutRules;
  readonly onProgress: (summary: Summary) => void;
}

export async function moveKeys(move: Move): Promise<Summary> {
  const summary = new Summary();
  // Other nodes may still hold the renewals of the apps' last requests. If one arrived after its key
  // was noted, a later import would take it for a change, and ignore saves and logouts in Redis.
  if (move.direction === "export") await pause(limits.migrationRenewalWaitMs);
  try {
    const runs = await Runs.read(move.sidecar, move.redis);
    const databases =
      move.database === undefined ? await databasesOf(move, runs, summary) : [move.database];
    const scopes = databases.map((database) => ({ database, pattern: move.pattern }));
    // A Redis that cannot be reached must not cost the notes, nor count as a run.
    await move.redis.connect(0);
    if (move.isFresh) await acceptOtherNotes(move, scopes);
    else await refuseOtherAddress(move, scopes);
    for (const scope of scopes) {
      await runs.begin(scope, move.isFresh, () => forgetNotes(move, scope.database));
      summary.isLate ||= await runs.hasLostNotes(scope);
    }
    let hasFitted = true;
    for (const database of databases) {
      if (!(await moveDatabase(move, database, summary))) hasFitted = false;
      if (move.direction === "export" && database !== 0)
        await reportNodeSessions(move, database, summary);
      for (const endpoint of [move.redis, move.sidecar]) endpoint.close();
    }
    if (!hasFitted) throw noRoomError();
    // The first connection is closed by now.
    const ended = await Runs.read(move.sidecar, move.redis);
    for (const scope of scopes) {
      // The stale keys of a late import stay in the cluster, so each further import is late too.
      if (move.direction === "export" || !(await ended.hasLostNotes(scope)))
        await ended.end(scope, summary.oldestNoteMs);
    }
    return summary;
  } finally {
    for (const endpoint of [move.redis, move.sidecar]) endpoint.close();
  }
}

async function databasesOf(move: Move, runs: Runs, summary: Summary): Promise<number[]> {
  const databases = new Set([0, ...runs.scopes.map(({ database }) => database)]);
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
    if (!source.isSidecar) continue;
    for await (const page of scan(source, node, move.pattern, { type: nodeSessionType }))
      yield page.filter(isNew);
  }
  if (isFirstRun) return;
  for await (const page of notedKeys(move, database)) yield page.filter(isNew);
}

/** Reports the sessions of Node apps that an export of this database cannot reach. */
async function reportNodeSessions(move: Move, database: number, summary: Summary): Promise<void> {
  const { sidecar, pattern } = move;
  const [first, exported] = [await sidecar.connect(0), await sidecar.connect(database)];
  let count = 0;
  for await (const keys of scan(sidecar, first, pattern, { type: nodeSessionType })) {
    // With shared databases, the export has reached them.
    if (keys.length > 0) count += keys.length - (await sidecar.ask(exported.exists(keys)));
  }
  if (count > 0) summary.notMoved.set("of the native socket; export those to a file", count);
}

async function* notedKeys(move: Move, database: number): AsyncGenerator<Buffer[]> {
  const prefix = prefixOfNotes(move.redis, database);
  const notes = await move.sidecar.connect(notesDatabase);
  for await (const page of scan(move.sidecar, notes, prefix + move.pattern)) {
    if (page.length > 0) yield page.map((note) => note.subarray(prefix.length));
  }
}

async function forgetNotes(move: Move, database: number): Promise<void> {
  const notes = new Notes(move.sidecar, prefixOfNotes(move.redis, database));
  for await (const keys of notedKeys(move, database))
    await notes.run(keys.map((key) => notes.toSet(key, undefined)));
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
    const from = new KeyAccess(source, database, move.rules);
    const to = new KeyAccess(target, database);
    const notes = new Notes(move.sidecar, prefixOfNotes(move.redis, database));
    const { isFresh } = move;
    const route = { from, to, target, notes, room, database, isFirstRun, isFresh };
    const mover = new Mover(route, summary);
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
