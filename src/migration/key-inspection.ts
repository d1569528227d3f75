/** Finds the type of each key in a database, and the memory that it would take in a sidecar. */
import type { Redis } from "ioredis";
import {
  defaultKindOf,
  isKeyRing,
  isQueueName,
  type KeyType,
  type LogoutRules,
  prefixOf,
  treatments,
} from "../local/redis/key-facts.ts";
import { expiringFields, hasExpiringFields } from "./field-ttls.ts";
import { ImportCost } from "./key-cost.ts";
import { limits } from "./limits.ts";
import { isTooLongForNote, noteBytes } from "./notes.ts";

export interface InspectedKey {
  readonly key: string;
  /** The prefix reveals no part of an id. */
  readonly prefix: string;
  readonly type: string;
  /** The memory in a sidecar, including the import's note. It is 0 if an import skips the key. */
  readonly bytes: number;
  /** The size of its largest item, if an import copies the key. */
  readonly largestBytes?: number;
  /** The reason why the key must stay on Redis, if there is one. */
  readonly obstacle: string | undefined;
}

export const tooLarge = "a key or value that is too large";

export interface Place {
  readonly connection: Redis;
  readonly database: number;
  readonly prefixOfNotes: string;
  /** Whether apps take items from lists of this server, as the workers of a queue do. */
  readonly hasWorkers: boolean;
  readonly rules: LogoutRules;
}

/** The scan command of each type, and the number of reply elements per item. */
const scans = { hash: ["HSCAN", 2], set: ["SSCAN", 1], zset: ["ZSCAN", 2] } as const;

/** Returns nothing for a key that has expired, was deleted or has changed its type meanwhile. */
export async function inspectKey(place: Place, key: Buffer): Promise<InspectedKey[]> {
  const { connection, database, prefixOfNotes } = place;
  const type = await connection.type(key);
  if (type === "none") return [];
  const found = { key: key.toString(), prefix: prefixOf(key.toString()), type };
  if (!isKind(type)) return [{ ...found, bytes: 0, obstacle: `a ${type}` }];
  if (isTooLongForNote(prefixOfNotes, key)) return [{ ...found, bytes: 0, obstacle: tooLarge }];
  try {
    const cost = new ImportCost(database, key.toString("latin1"), type);
    const obstacle = await measure(place, key, type, cost);
    if (obstacle !== undefined) return [{ ...found, bytes: 0, obstacle }];
    const bytes = cost.bytes + noteBytes(prefixOfNotes, key);
    const isSuspect = type === "list" && (await mayBeQueue(place, key));
    const sized = { ...found, bytes, largestBytes: cost.largestBytes };
    return [{ ...sized, obstacle: isSuspect ? "a list that may be a queue" : undefined }];
  } catch (error) {
    if (String(error).includes("WRONGTYPE")) return [];
    throw error;
  }
}

function isKind(type: string): type is KeyType {
  return type === "string" || type === "list" || Object.hasOwn(scans, type);
}

/** Adds the key's items to `cost`, up to the first obstacle, which it returns. */
async function measure(place: Place, key: Buffer, type: KeyType, cost: ImportCost) {
  const { connection } = place;
  const isSession = treatments[defaultKindOf(key.toString())].mayBeLarge;
  if (type === "string") {
    return cost.add("", await connection.strlen(key)).isTooLarge(isSession) ? tooLarge : undefined;
  }
  if (type === "list") return await measureList(place, key, cost);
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
    if (cost.isTooLarge(isSession)) return tooLarge;
    if (type === "hash" && (await hasExpiringFields(connection, key, names))) return expiringFields;
  } while (cursor !== "0");
  return undefined;
}

async function measureList({ connection, rules }: Place, key: Buffer, cost: ImportCost) {
  if (isQueueName(key.toString(), rules)) return "a job queue";
  for (let first = 0; ; first += limits.checkBatchItems) {
    const items = await connection.lrangeBuffer(key, first, first + limits.checkBatchItems - 1);
    for (const { length } of items) cost.add("", length);
    if (cost.isTooLarge(false)) return "a list that is too long";
    if (items.length < limits.checkBatchItems) return undefined;
  }
}

/** Redis does not say which lists are popped. A queue has no TTL, since jobs would expire with it. */
async function mayBeQueue({ connection, hasWorkers, rules }: Place, key: Buffer): Promise<boolean> {
  if (!hasWorkers || rules.isOffByName(key.toString())) return false;
  if ((await connection.pttl(key)) !== -1) return false;
  return !isKeyRing(key.toString(), (await connection.lindex(key, 0)) ?? "");
}
