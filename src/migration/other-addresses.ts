/**
 * Notes are kept under the address of their Redis, and nothing proves that two addresses are one Redis,
 * or are not. A run under a second address would count as a first run, and so miss logouts on both
 * sides. The sign of that is a key which this Redis has, and which has a note only under another address.
 */
import { OperatorError } from "../base/operator-error.ts";
import { importNotePrefix } from "../local/redis/sessions/key-patterns.ts";
import type { Endpoint } from "./endpoint.ts";
import { idOfServer, Notes, notesDatabase, prefixOfNotes } from "./notes.ts";
import type { Scope } from "./runs.ts";
import { scan } from "./scan.ts";

interface Sides {
  readonly redis: Endpoint;
  readonly sidecar: Endpoint;
}

/** Call it before the run writes anything, so that a run with the earlier address is still exact. */
export async function refuseOtherAddress(sides: Sides, scopes: readonly Scope[]): Promise<void> {
  let count = 0;
  for (const scope of scopes) {
    for await (const found of keysNotedElsewhere(sides, scope)) count += found.length;
  }
  if (count === 0) return;
  throw new OperatorError(
    "E_MIGRATION",
    `nothing was copied: an earlier run with another address has moved ${count} of the keys in ` +
      `${sides.redis.name}, and logouts carry over only between runs with the same host and port`,
    "If it is the same Redis, write its address as in that run. Otherwise add --fresh",
  );
}

/** Ends a run with `--fresh`. A key that it has left as it was has no note, and would stop the next run. */
export async function forgetOtherNotes(sides: Sides, scopes: readonly Scope[]): Promise<void> {
  for (const scope of scopes) {
    const notes = new Notes(sides.sidecar, prefixOfNotes(sides.redis, scope.database));
    for await (const found of keysNotedElsewhere(sides, scope))
      await notes.run(found.flat().map((name) => ["DEL", Buffer.from(name, "latin1")]));
  }
}

/** Yields pages of such keys. Each key is given as the names of its notes. */
async function* keysNotedElsewhere(sides: Sides, scope: Scope): AsyncGenerator<string[][]> {
  const { redis, sidecar } = sides;
  const others = await otherNotes(sides, scope);
  if (others.size === 0) return;
  const notes = new Notes(sidecar, prefixOfNotes(redis, scope.database));
  for (const node of await redis.primaries(scope.database)) {
    for await (const page of scan(redis, node, scope.pattern)) {
      const keys = page.filter((key) => others.has(key.toString("latin1")));
      const own = keys.length === 0 ? [] : await notes.get(keys);
      const unnoted = keys.filter((_, at) => own[at] === undefined);
      yield unnoted.map((key) => others.get(key.toString("latin1")) ?? []);
    }
  }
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
      if (!name.startsWith(ownPrefix)) others.set(key, [...(others.get(key) ?? []), name]);
    }
  }
  return others;
}
