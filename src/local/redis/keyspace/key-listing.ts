/** Lists the keys of a database, in the order of their ids. */

import { reservedPrefix } from "../../../base/stored-names.ts";
import type { SessionService } from "../../service.ts";
import { limits } from "../limits.ts";
import type { Glob } from "./glob.ts";
import { bytesOfKey, isPlain, parseId, prefixesOf } from "./key-ids.ts";
import type { Keyspace } from "./keyspace.ts";
import { keyOfRecord } from "./record-layout.ts";

/** Only a scan for this type lists the sessions of Node apps, which `export` must not overlook. */
export const nodeSessionType = "sessioncast.session";

export interface KeyQuery {
  /** The pattern is matched against byte strings. */
  readonly glob: Glob;
  readonly type: string | undefined;
  readonly count: number;
}

/**
 * Returns about `count` keys as byte strings, and the position to continue from, or "" at the end.
 * A position is the number of an id range plus the last id seen, so it survives changes of keys.
 */
export function listKeys(
  keyspace: Keyspace,
  { glob, type, count }: KeyQuery,
  position: string,
  idsMax: number = Math.max(count, limits.redisScanMin),
): { keys: string[]; position: string } {
  const [prefix = ""] = /^\p{ASCII}*/u.exec(glob.prefix) ?? [];
  const [named, hashed] = prefixesOf(keyspace.database);
  const ranges = [prefix, named + prefix, hashed];
  const keys: string[] = [];
  let left = idsMax;
  let after = position.slice(1);
  for (let range = Number(position.charAt(0)); range < ranges.length; range++) {
    for (const id of keyspace.keys.ids(ranges[range] as string, after, left + 1)) {
      if (left-- === 0 || keys.length >= count) return { keys, position: range + after };
      after = id;
      const key = range > 0 ? keyOfId(keyspace, id) : isPlain(id) ? id : undefined;
      if (key === undefined || !glob.matches(bytesOfKey(key))) continue;
      const slot = keyspace.locate(key, false);
      if (slot.id !== id || slot.held === undefined) continue;
      const isWanted = keyspace.isNodeSession(slot.held.record)
        ? type === nodeSessionType
        : type === undefined || type === slot.kind;
      if (isWanted && keyspace.exists(slot)) keys.push(bytesOfKey(key));
    }
    after = "";
  }
  return { keys, position: "" };
}

/** Yields the matching keys, one slice at a time. */
export function* allKeysLike(
  keyspace: Keyspace,
  glob: Glob,
): Generator<ReturnType<typeof listKeys>> {
  const query = { glob, type: undefined, count: limits.redisSliceIds };
  let position = "";
  do {
    const page = listKeys(keyspace, query, position, limits.redisSliceIds);
    yield page;
    position = page.position;
  } while (position !== "");
}

/** Counts ids by prefix, which is fast but includes some keys that have just ended. */
export function estimateKeys({ database, keys }: Keyspace, service: SessionService): number {
  const [named, hashed] = prefixesOf(database);
  const plain = keys.count("") - keys.count(reservedPrefix) - service.count(true);
  return (database === 0 ? Math.max(0, plain) : 0) + keys.count(named) + keys.count(hashed);
}

function keyOfId({ keys }: Keyspace, id: string): string | undefined {
  const key = parseId(id)?.key;
  if (key !== undefined) return key;
  const held = keys.lookUp(id, false);
  return held && keyOfRecord(held.record);
}
