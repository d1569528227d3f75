/** SCAN, KEYS and DBSIZE read the backing store if the node has one, and memory otherwise. */

import { limits as backingLimits } from "../../../core/backing/limits.ts";
import type { Held } from "../../../core/commands/key-commands.ts";
import { limits as commandsLimits } from "../../../core/commands/limits.ts";
import { limits as frameLimits } from "../../protocol/limits.ts";
import type { BackingService, ScanFailure, StoredPage } from "../../service.ts";
import { countStored, scanAll } from "../../stored-queries.ts";
import type { Slices } from "../call/client-state.ts";
import { type Call, type Command, checkPatterns, type Finish, type Run } from "../call/command.ts";
import { Glob } from "../keyspace/glob.ts";
import { allKeysLike, estimateKeys, type KeyQuery, listKeys } from "../keyspace/key-listing.ts";
import { limits } from "../limits.ts";
import { replyEach, runSlices } from "./slices.ts";

/** Parses the cursor and options of SCAN or a relative, or refuses the command. */
export function readScan(call: Call, at: number): (KeyQuery & { cursor: number }) | undefined {
  const { args, reply } = call;
  const cursor = args.integer(at);
  if (cursor === undefined || cursor < 0) return void reply.refuse("syntax", "ERR invalid cursor");
  const scan = { cursor, glob: new Glob("*"), count: 10, type: undefined as string | undefined };
  for (let index = at + 1; index < args.count; index += 2) {
    const word = index + 1 < args.count ? args.word(index) : "";
    const count = word === "COUNT" ? args.integer(index + 1) : 0;
    if (count === undefined) return void reply.refuse("notInteger");
    if (word === "MATCH" && !checkPatterns(call, index + 1)) return undefined;
    if (word === "MATCH") scan.glob = new Glob(args.raw(index + 1));
    else if (word === "TYPE" && at === 1) scan.type = args.raw(index + 1).toLowerCase();
    else if (count > 0) scan.count = Math.min(count, frameLimits.listPageMax);
    else return void reply.refuse("syntax");
  }
  return scan;
}

function replyKeys(call: Call, keys: readonly string[]): void {
  call.reply.array(keys.length);
  replyEach(call, keys, (key) => call.reply.bulk(key));
}

const scan: Run = (call) => {
  const { cursors, keyspace, reply } = call;
  const query = readScan(call, 1);
  if (query === undefined) return;
  const position = cursors.find(query.cursor);
  if (position === undefined) return reply.refuse("cursorUnknown");
  const page = listKeys(keyspace, query, position);
  reply.array(2);
  reply.bulk(String(cursors.keep(page.position)));
  replyKeys(call, page.keys);
};

function* keysLike(call: Call): Slices {
  const { args, keyspace, reply } = call;
  if (!checkPatterns(call, 1)) return;
  const found = reply.fork();
  let count = 0;
  for (const { keys, position } of allKeysLike(keyspace, new Glob(args.raw(1)))) {
    count += keys.length;
    if (count > limits.redisKeysMax) return reply.refuse("keysTooMany");
    for (const key of keys) found.bulk(key);
    if (found.position > limits.redisReplyBytesMax) return reply.refuse("replyTooLarge");
    if (position !== "") yield found.position;
  }
  reply.array(count);
  reply.append(found.written());
}

function* size({ keyspace, reply, service }: Call): Slices {
  if (keyspace.keys.count("") > commandsLimits.listScanMax)
    return reply.integer(estimateKeys(keyspace, service));
  let count = 0;
  for (const { keys, position } of allKeysLike(keyspace, new Glob("*"))) {
    count += keys.length;
    if (position !== "") yield 0;
  }
  reply.integer(count);
}

function scanStored(call: Call, backing: BackingService, finish: Finish): void {
  const { cursors, reply } = call;
  const query = readScan(call, 1);
  const cursor = query && cursors.find(query.cursor);
  if (query === undefined || cursor === undefined) {
    finish(() => query && reply.refuse("cursorUnknown"));
    return;
  }
  const count = Math.max(query.count, backingLimits.backingScanCount);
  backing.scan({ owner: undefined, cursor, count }, (page) =>
    finish(() => {
      if (typeof page === "string") return refuse(call, page);
      reply.array(2);
      reply.bulk(String(cursors.keep(page.cursor)));
      replyKeys(call, keysAmong(call, page.records, query));
    }),
  );
}

function keysStored(call: Call, backing: BackingService, finish: Finish): void {
  if (call.args.bytesOf(1) > limits.redisPatternBytesMax) {
    finish(() => call.reply.refuse("patternTooLong"));
    return;
  }
  const query = { glob: new Glob(call.args.raw(1)), type: undefined };
  const keys = new Set<string>();
  let [scanned, bytes] = [0, 0];
  const isSmall = () =>
    keys.size <= limits.redisKeysMax &&
    bytes <= limits.redisKeysBytesMax &&
    scanned <= backingLimits.backingKeysScannedMax;
  const onPage = (page: StoredPage) => {
    for (const key of keysAmong(call, page.records, query)) {
      keys.add(key);
      bytes += key.length;
    }
    scanned += page.scanned;
    return isSmall();
  };
  scanAll(backing, { owner: undefined }, onPage, (last) =>
    finish(() => {
      if (typeof last === "string") refuse(call, last);
      else if (isSmall()) replyKeys(call, [...keys]);
      else call.reply.refuse("keysTooMany");
    }),
  );
}

function sizeStored(call: Call, backing: BackingService, finish: Finish): void {
  const query = { glob: new Glob("*"), type: undefined };
  countStored(
    backing,
    (records) => keysAmong(call, records, query),
    (count) =>
      finish(() => (typeof count === "string" ? refuse(call, count) : call.reply.integer(count))),
  );
}

/** Lists a database as if it had only these records. */
function keysAmong({ keyspace }: Call, records: readonly Held[], query: Omit<KeyQuery, "count">) {
  const byId = new Map(records.map((held) => [held.record.id, held]));
  const view = keyspace.over({
    ...keyspace.keys,
    lookUp: (id) => byId.get(id),
    ids: (prefix) => [...byId.keys()].filter((id) => id.startsWith(prefix)),
    isEvicted: () => false,
  });
  return listKeys(view, { ...query, count: Number.POSITIVE_INFINITY }, "").keys;
}

function refuse({ reply }: Call, failure: ScanFailure): void {
  reply.refuse(failure === "unavailable" ? "backingUnavailable" : "cursorUnknown");
}

const listing = { access: "read", isAboutAll: true } as const;
const sliced = (run: (call: Call) => Slices) => (call: Call) => runSlices(call, run(call));

export const listingCommands: readonly Command[] = [
  { name: "scan", arity: -2, ...listing, run: scan, runStored: scanStored },
  { name: "keys", arity: 2, ...listing, run: sliced(keysLike), runStored: keysStored },
  { name: "dbsize", arity: 1, ...listing, run: sliced(size), runStored: sizeStored },
];
