/** What differs for clients of Redis on a node with a backing store. */

import { limits as backingLimits } from "../../../core/backing/limits.ts";
import type { Held } from "../../../core/commands/key-commands.ts";
import type { BackingService, ScanFailure, SessionService } from "../../service.ts";
import { countStored, scanAll } from "../../stored-queries.ts";
import { isFirstSpringSave } from "../commands/hashes.ts";
import { readScan, replyKeys } from "../commands/keys.ts";
import type { Call, Command } from "../execution/command.ts";
import { isConditional } from "../execution/conditional-commands.ts";
import { isRemoval, isWrite } from "../execution/write-commands.ts";
import { limits } from "../limits.ts";
import type { Arguments } from "../resp/arguments.ts";
import { Glob } from "./glob.ts";
import { flushesId } from "./key-ids.ts";
import { type KeyQuery, listKeys } from "./key-listing.ts";

/** Whether the backlog has no room for what this command writes. */
export function isRefusedWrite(backing: BackingService, command: Command): boolean {
  return backing.refuses(false) && isWrite(command) && backing.refuses(isRemoval(command));
}

/** Whether it saves a whole session, and so needs nothing of what its key held. */
export function isWholeSave({ command, args }: Call): boolean {
  const { name } = command;
  if (name === "hset" || name === "hmset") return isFirstSpringSave(args);
  if (name === "set") return !isConditional(command, args) && !keepsTtl(args);
  return name === "setex" || name === "psetex";
}

/**
 * Whether it takes the lock that PHP holds during a request. That is too young to be only in the
 * backing store, and PHP would retry a refusal until all its workers wait.
 */
export function takesSessionLock({ command, keys, keyspace }: Call): boolean {
  return command.name === "set" && keys.every((key) => keyspace.isSessionLock(key));
}

function keepsTtl(args: Arguments): boolean {
  return args.count > 3 && args.word(3) === "KEEPTTL";
}

/**
 * The same service, but the record of flushes is loaded with the first keys, and whenever it is due.
 * While the backing store is down, the flushes that this node knows have to do.
 */
export function loadingFlushes(
  service: SessionService,
  backing: BackingService,
  refresh: () => void,
): SessionService {
  let isDue = true;
  return {
    ...service,
    prefetch: (sought) => {
      isDue = backing.isReachable() && !backing.isValid(flushesId);
      service.prefetch(sought);
    },
    check: (id, need) => (isDue ? "cache_stale" : service.check(id, need)),
    resolve: (ids, need, done) => {
      if (!isDue) return service.resolve(ids, need, done);
      service.resolve([flushesId], "read", (failure) => {
        if (failure !== undefined && backing.isReachable()) return done(failure);
        isDue = false;
        refresh();
        service.resolve(ids, need, done);
      });
    },
  };
}

/** Gets a function that writes the reply. */
type Finish = (write: () => void) => void;

/** SCAN, KEYS and DBSIZE, from the backing store. */
export const storedListings: ReadonlyMap<
  string,
  (call: Call, backing: BackingService, finish: Finish) => void
> = new Map([
  ["scan", scan],
  ["keys", keysLike],
  ["dbsize", size],
]);

function scan(call: Call, backing: BackingService, finish: Finish): void {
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

function keysLike(call: Call, backing: BackingService, finish: Finish): void {
  const query = { glob: new Glob(call.args.raw(1)), type: undefined };
  const keys = new Set<string>();
  let pages = 0;
  const isSmall = () =>
    keys.size <= limits.redisKeysMax &&
    pages * backingLimits.backingScanCount <= backingLimits.backingKeysScannedMax;
  const onPage = ({ records }: { records: readonly Held[] }) => {
    for (const key of keysAmong(call, records, query)) keys.add(key);
    pages += 1;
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

function size(call: Call, backing: BackingService, finish: Finish): void {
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
