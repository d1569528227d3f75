/** Finds out what the keys of a database are, and what they would take in a sidecar. */
import type { Redis } from "ioredis";
import type { Kind } from "../local/redis/keyspace/record-layout.ts";
import { prefixOf } from "../local/redis/sessions/key-patterns.ts";
import { expiringFields, hasExpiringFields } from "./field-ttls.ts";
import { KeyCost } from "./key-cost.ts";
import { limits } from "./limits.ts";
import { isTooLongForNote, noteBytes } from "./notes.ts";

export interface InspectedKey {
  readonly key: string;
  /** It shows nothing of an id. */
  readonly prefix: string;
  readonly type: string;
  /** The memory in a sidecar, with that of the import's note; 0 if it cannot move. */
  readonly bytes: number;
  /** Why it cannot move, if it cannot. */
  readonly obstacle: string | undefined;
}

export const tooLarge = "a key or value that is too large";

export interface Place {
  readonly connection: Redis;
  readonly database: number;
  readonly prefixOfNotes: string;
}

/** How to get the items of a type, and how many words each takes in that reply. */
const scans = { hash: ["HSCAN", 2], set: ["SSCAN", 1], zset: ["ZSCAN", 2] } as const;

/** Looks at every key, since one is enough to fail an import. It sends reads only. */
export async function* inspectKeys(place: Place, pattern: string): AsyncGenerator<InspectedKey[]> {
  const { connection } = place;
  let cursor = "0";
  do {
    const scan = connection.scanBuffer(cursor, "MATCH", pattern, "COUNT", limits.checkBatchKeys);
    const [next, page] = await scan;
    cursor = next.toString();
    yield (await Promise.all(page.map((key) => inspect(place, key)))).flat();
  } while (cursor !== "0");
}

/** Returns nothing for a key that has ended or changed its type meanwhile. */
async function inspect(place: Place, key: Buffer): Promise<InspectedKey[]> {
  const { connection, database, prefixOfNotes } = place;
  const type = await connection.type(key);
  if (type === "none") return [];
  const found = { key: key.toString(), prefix: prefixOf(key.toString()), type };
  if (!isKind(type)) return [{ ...found, bytes: 0, obstacle: `a ${type}` }];
  if (isTooLongForNote(prefixOfNotes, key)) return [{ ...found, bytes: 0, obstacle: tooLarge }];
  try {
    const cost = new KeyCost(database, key.toString("latin1"), type);
    const obstacle = await measure(connection, key, type, cost);
    const bytes = obstacle === undefined ? cost.bytes + noteBytes(prefixOfNotes, key) : 0;
    return [{ ...found, bytes, obstacle }];
  } catch (error) {
    if (String(error).includes("WRONGTYPE")) return [];
    throw error;
  }
}

function isKind(type: string): type is Kind {
  return type === "string" || Object.hasOwn(scans, type);
}

/** Adds the key's items to `cost`, up to the first obstacle, which it returns. */
async function measure(connection: Redis, key: Buffer, type: Kind, cost: KeyCost) {
  if (type === "string") {
    return cost.add("", await connection.strlen(key)).isTooLarge ? tooLarge : undefined;
  }
  const [command, words] = scans[type];
  let cursor = "0";
  do {
    const scan = connection.callBuffer(command, [key, cursor, "COUNT", limits.checkBatchItems]);
    const [next, texts] = (await scan) as [Buffer, Buffer[]];
    cursor = next.toString();
    const names = texts.filter((_, at) => at % words === 0);
    for (const [at, name] of names.entries()) {
      cost.add(name.toString("latin1"), words === 1 ? 0 : (texts[2 * at + 1] as Buffer).length);
    }
    if (cost.isTooLarge) return tooLarge;
    if (type === "hash" && (await hasExpiringFields(connection, key, names))) return expiringFields;
  } while (cursor !== "0");
  return undefined;
}
