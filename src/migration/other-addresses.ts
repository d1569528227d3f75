/**
 * Notes are kept under the address of their Redis, and nothing proves that two addresses are one Redis,
 * or are not. A run under a second address would count as a first run, and so miss logouts on both
 * sides. The sign of that is a key which this Redis has, and which has a note only under another address.
 */

import { importNotePrefix } from "../base/import-marks.ts";
import { OperatorError } from "../base/operator-error.ts";
import type { Endpoint } from "./endpoint.ts";
import { KeyAccess } from "./key-access.ts";
import {
  idOfServer,
  Notes,
  noteLifeMs,
  notesDatabase,
  prefixOfNotes,
  prefixOfServer,
} from "./notes.ts";
import type { Scope } from "./runs.ts";
import { scan } from "./scan.ts";

interface Sides {
  readonly redis: Endpoint;
  readonly sidecar: Endpoint;
}

/** Call it before the run writes anything, so that a run with the earlier address is still exact. */
export async function refuseOtherAddress(sides: Sides, scopes: readonly Scope[]): Promise<void> {
  let count = 0;
  for (const scope of scopes) count += await countKeysNotedElsewhere(sides, scope);
  if (count === 0) return;
  throw new OperatorError(
    "E_MIGRATION",
    `nothing was copied: an earlier run with another address has moved ${count} of the keys in ` +
      `${sides.redis.name}, and logouts carry over only between runs with the same host and port`,
    "If it is the same Redis, write its address as in that run. Otherwise add --fresh",
  );
}

/**
 * Records that a run with `--fresh` has accepted the notes that other addresses have so far. Those notes
 * stay, since they may be of another Redis, whose next run needs them for its logouts.
 */
export async function acceptOtherNotes(sides: Sides, scopes: readonly Scope[]): Promise<void> {
  const access = new KeyAccess(sides.sidecar, notesDatabase);
  await access.ask(
    scopes.map((scope) => ["SET", acceptanceOf(sides.redis, scope), "", "PX", `${noteLifeMs}`]),
  );
}

/** Names a key that lasts as long as a note. So a note with less time left than that key is older. */
function acceptanceOf(redis: Endpoint, { database, pattern }: Scope): string {
  return `${prefixOfServer(redis)}accepted:${database}:${pattern}`;
}

async function countKeysNotedElsewhere(sides: Sides, scope: Scope): Promise<number> {
  const { redis, sidecar } = sides;
  const others = await otherNotes(sides, scope);
  if (others.size === 0) return 0;
  const notes = new Notes(sidecar, prefixOfNotes(redis, scope.database));
  const access = new KeyAccess(sidecar, notesDatabase);
  const acceptances = [scope, { ...scope, pattern: "*" }].map((each) => acceptanceOf(redis, each));
  const timesLeft = async (names: readonly (string | Buffer)[]) =>
    (await access.ask(names.map((name) => ["PTTL", name]))).map(Number);
  let count = 0;
  for (const node of await redis.primaries(scope.database)) {
    for await (const page of scan(redis, node, scope.pattern)) {
      const keys = page.filter((key) => others.has(key.toString("latin1")));
      const own = keys.length === 0 ? [] : await notes.get(keys);
      const suspects = keys.filter((_, at) => own[at] === undefined);
      if (suspects.length === 0) continue;
      const acceptedMs = Math.max(...(await timesLeft(acceptances)));
      const names = suspects.map((key) => others.get(key.toString("latin1")) ?? []);
      const leftMs = await timesLeft(names.flat().map((name) => Buffer.from(name, "latin1")));
      const isNewer = (ms: number) => ms > acceptedMs;
      count += names.filter(({ length }) => leftMs.splice(0, length).some(isNewer)).length;
    }
  }
  return count;
}

/** Returns the names of the notes under other addresses, by their key. All texts are latin1. */
async function otherNotes({ redis, sidecar }: Sides, scope: Scope): Promise<Map<string, string[]>> {
  const ownPrefix = prefixOfNotes(redis, scope.database);
  const anyPrefix = `${importNotePrefix}${"?".repeat(idOfServer(redis).length)}:${scope.database}:`;
  const others = new Map<string, string[]>();
  const connection = await sidecar.connect(notesDatabase);
  for await (const page of scan(sidecar, connection, anyPrefix + scope.pattern)) {
    for (const name of page.map((note) => note.toString("latin1"))) {
      const key = name.slice(ownPrefix.length);
      if (!name.startsWith(ownPrefix)) others.getOrInsert(key, []).push(name);
    }
  }
  return others;
}
