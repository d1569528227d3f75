import type { BackingService, SessionService } from "../../service.ts";
import type { Indexes } from "../collections/indexes.ts";
import type { Databases } from "../keyspace/databases.ts";
import type { GarbageCollector } from "../keyspace/garbage-collector.ts";
import { keyOfBytes } from "../keyspace/key-ids.ts";
import type { Keyspace } from "../keyspace/keyspace.ts";
import type { CollectionKind } from "../keyspace/record-layout.ts";
import type { RecordLoader } from "../keyspace/record-loader.ts";
import type { ScanCursors } from "../keyspace/scan-cursors.ts";
import { limits } from "../limits.ts";
import type { Channels } from "../pubsub/channels.ts";
import type { KeyEvents } from "../pubsub/key-events.ts";
import type { Arguments } from "../resp/arguments.ts";
import type { Oversize, Refusal } from "../resp/refusals.ts";
import type { ReplyWriter } from "../resp/reply-writer.ts";
import type { KeyLimits } from "../sessions/key-limits.ts";
import type { Sessions } from "../sessions/sessions.ts";
import type { Activity } from "./activity.ts";
import type { ClientState, SharedLease } from "./client-state.ts";
import type { ScriptCache } from "./script-cache.ts";

/** The parts of a server that its commands work with; server/server-parts.ts builds them. */
export interface ServerParts {
  readonly service: SessionService;
  readonly databases: Databases;
  readonly loader: RecordLoader;
  readonly garbage: GarbageCollector;
  readonly cursors: ScanCursors;
  readonly indexes: Indexes;
  readonly channels: Channels;
  readonly events: KeyEvents;
  readonly sessions: Sessions;
  readonly keyLimits: KeyLimits;
  readonly scripts: ScriptCache;
  readonly activity: Activity;
}

/** One execution of a command. It writes exactly one reply. */
export interface Call extends ServerParts {
  readonly command: Command;
  readonly args: Arguments;
  /** The keys that the command names, as text. */
  readonly keys: readonly string[];
  /** The ids of the records that may hold these keys. The first is the first key's own id. */
  ids: readonly string[];
  readonly client: ClientState;
  readonly reply: ReplyWriter;
  /** The database that the client has selected. */
  readonly keyspace: Keyspace;
  readonly runner: Runner;
  /** Whether it runs inside a transaction or a script, and so cannot wait. */
  readonly isQueued: boolean;
  /** Whether a script runs it. */
  readonly isScripted: boolean;
  /** Whether it holds a lease or needs none; see claims.ts. */
  mayClaim: boolean;
  /** How often it has restarted because it lacked a lease. */
  restarts: number;
  /** Whether its last wait has just brought its records up to date, or as far as that is possible. */
  isLoaded: boolean;
  /** The lease under which it is about to run. */
  lease: SharedLease | undefined;
  /** The pages that earlier attempts have missed. */
  missedPages: readonly string[];
  /** How often it has waited for an index. */
  indexWaits: number;
  /** How often it has waited for earlier writes to be sent. */
  sendWaits: number;
  /** When it first had to wait; see local/waits.ts. */
  startMs: number | undefined;
}

/** Ends a wait. `write` writes the reply, and is called once the connection has room for it. */
export type Finish = (write: () => void) => void;

/** The methods of `ScriptKeys` that the runner calls for each command of a script. */
export interface ScriptGuard {
  declares(id: string): boolean;
  readonly hasWritten: boolean;
  vet(call: Call): Call;
  admit(ids: readonly string[], hasEffect: boolean): boolean;
}

/** The methods of `CommandRunner` that commands use. */
export interface Runner {
  find(args: Arguments): Command | undefined;
  /** Runs a command of a transaction, whose records are loaded already. */
  runQueued(args: Arguments, client: ClientState): void;
  /** Runs a command of a script, or throws an obstacle if the script has to restart. */
  runScripted(script: Call, args: Arguments, client: ClientState, keys: ScriptGuard): void;
  /** Runs a piece of a long command like any command, so it may block the client unless queued. */
  runPiece(piece: Piece, client: ClientState, reply: ReplyWriter, isQueued: boolean): void;
  suspend(call: Call, wait: (finish: Finish) => void): void;
}

/** A list of keys or items that starts at argument `first`. Each takes `step` arguments. */
export interface ArgumentList {
  readonly first: number;
  readonly step: number;
  /** The kind of collection that the items are written to. Their order then does not matter. */
  readonly writtenTo?: CollectionKind;
}

/**
 * Describes how a command runs. Only MULTI, EXEC, DISCARD, SELECT, DEL and UNLINK are also known by
 * name outside commands/. Commands that the sidecar lacks are listed in server/command-names.ts
 * for the log, and in migration/command-usage.ts for `import --check`.
 */
export interface Command {
  /** The name in lower case, as errors show it. */
  readonly name: string;
  /** The number of arguments including the name. A negative number is a minimum. */
  readonly arity: number;
  /**
   * How it uses keys. A removal is a write for which a full backlog has more room. Transactions and
   * scripts have `none`, since each of their commands is checked when it runs.
   */
  readonly access: "none" | "read" | "write" | "remove" | "publish";
  /**
   * `always`: it reads and writes in one step. `forCount`: it finds out whether it needs a lease; see
   * claims.ts and lua/trial.ts. `endsSharing`: the records of later commands are hard to predict; see shared-lease.ts.
   */
  readonly lease?: "always" | "forCount" | "endsSharing";
  /** It needs a lease if this argument or a later one is a condition, such as NX. */
  readonly conditionsAt?: number;
  /** By default all scripts may run it, and read-only scripts if it neither writes nor publishes. */
  readonly inScripts?: "never";
  /** It uses all pages of a large collection. With `items` its index must hold them all at once. */
  readonly index?: "count" | "items";
  /** Where it names fields or members, whose pages a transaction loads first; see atomic-steps.ts. */
  readonly items?: (args: Arguments) => readonly [first: number, step: number];
  /** Its second key takes over the pages of its first. */
  readonly movesKey?: true;
  /** Its subcommands in lower case, for `import --check`. */
  readonly subcommands?: readonly string[];
  /** The positions of its keys. A negative `last` counts from the end. */
  readonly keys?: readonly [first: number, last: number, step: number];
  /** Replaces `keys` if this argument says how many keys follow it. */
  readonly keyCountAt?: number;
  /** Returns its list of keys or items if it may run in pieces. */
  readonly list?: (args: Arguments) => ArgumentList | undefined;
  /** Its reply shows the value of its key, although it is no read. */
  readonly showsValue?: true;
  /** Its reply shows the TTL of its key. */
  readonly showsTtl?: true;
  /** It concerns all keys, which a joining node does not know. */
  readonly isAboutAll?: true;
  /** A RESP2 client may send it while it has subscriptions. */
  readonly isForSubscribers?: true;
  /** It runs at once even between MULTI and EXEC. */
  readonly isNotQueued?: true;
  readonly needsNoPassword?: true;
  /** Does slow work beforehand, for which a lease might be too short. It writes no reply. */
  readonly prepare?: (args: Arguments) => void;
  /** Whether a conditional command may start without a lease, as when it would write nothing. */
  readonly skipsLease?: (call: Call) => boolean;
  /** If the command only deletes its key on the condition that it has a value, returns that value. */
  readonly releasedToken?: (args: Arguments) => string | undefined;
  /**
   * What it overwrites if it has no condition: the fields that it names, or each key with the value in
   * this argument and in every second one after it. See overtaken-commands.ts.
   */
  readonly replaces?: "fields" | { readonly valueAt: number };
  /** Whether it needs no stored value, and so may run while the backing store is down. */
  readonly isWholeSave?: (call: Call, isLeased: boolean) => boolean;
  readonly run: (call: Call) => void;
  /** Replaces `run` on a node with a backing store. */
  readonly runStored?: (call: Call, backing: BackingService, finish: Finish) => void;
}

/** A piece of a long command; see command-pieces.ts. */
export interface Piece {
  readonly command: Command;
  readonly args: Arguments;
}

export function isWrite({ access }: Command): boolean {
  return access === "write" || access === "remove";
}

/** Whether it does something that a script cannot take back. */
export function hasEffect({ access }: Command): boolean {
  return access !== "none" && access !== "read";
}

const conditions: ReadonlySet<string> = new Set("NX XX GT LT GET INCR IFEQ IFNE".split(" "));

/** Whether the command reads and writes in one step, and so needs a lease on its keys. */
export function isConditional({ lease, conditionsAt }: Command, args: Arguments): boolean {
  if (conditionsAt === undefined) return lease === "always";
  // A member that looks like an option costs a lease at worst.
  for (let index = conditionsAt; index < args.count; index++) {
    if (args.bytesOf(index) <= 4 && conditions.has(args.word(index))) return true;
  }
  return false;
}

export type Run = Command["run"];

export const oneKey = [1, 1, 1] as const;
export const allKeys = [1, -1, 1] as const;
/** Common combinations of the fields of `Command`. */
export const readsKey = { access: "read", keys: oneKey } as const;
export const readsItems = { ...readsKey, index: "items" } as const;
export const oneItem = ({ count }: Arguments) => [2, count] as const;
export const readsItem = { ...readsKey, items: oneItem } as const;
export const writesKey = { access: "write", keys: oneKey } as const;
export const updatesKey = { ...writesKey, lease: "always" } as const;
export const removesKey = { access: "remove", keys: oneKey } as const;
export const controlsClient = { access: "none", inScripts: "never" } as const;
export const listOfKeys = (): ArgumentList => ({ first: 1, step: 1 });

/** All arguments after the key are fields or members. */
export function manyItems(writtenTo?: CollectionKind): Pick<Command, "list" | "items"> {
  const list = { first: 2, step: 1, ...(writtenTo && { writtenTo }) };
  return { list: () => list, items: () => [2, 1] };
}

/**
 * Whether the command may wait for an index. If not, it builds that in one go. The bound ends the
 * waits of a command whose indexes push each other out of their cache.
 */
export function mayWait({ isQueued, indexWaits, ids }: Call): boolean {
  return !isQueued && indexWaits < Math.min(ids.length + 2, limits.redisIndexWaitsMax);
}

/** Counts the fields or members that it writes. */
export function writtenItems(command: Command, args: Arguments): number {
  const [first, step] = (isWrite(command) && command.items?.(args)) || [args.count, 1];
  return (args.count - first) / step;
}

/** Whether the heap allows so many keys or written items in one turn. */
export function fitsOneStep(count: number, { indexes }: ServerParts): boolean {
  if (count <= limits.redisAtOnceFreeMax) return true;
  return count * limits.redisAtOnceItemBytes <= indexes.bytesMax;
}

/** Counts its keys or its written items, whichever are more. */
export function sizeOf({ command, args, keys, ids }: Call): number {
  return Math.max(keys.length || ids.length, writtenItems(command, args));
}

/** Keeps these records in memory until the client's command has run. */
export function markInUse({ client, service }: Call, ids: Iterable<string>): void {
  client.inUse ??= service.keys.markInUse();
  client.inUse.add(ids);
}

/** A command with a wrong key count has no keys here, and reports the error when it runs. */
function keyPositions({ keys, keyCountAt }: Command, args: Arguments): Command["keys"] {
  if (keyCountAt === undefined) return keys;
  const count = args.integer(keyCountAt) ?? 0;
  const last = keyCountAt + count;
  return count > 0 && last < args.count ? [keyCountAt + 1, last, 1] : undefined;
}

export function keysOf(command: Command, args: Arguments): string[] {
  const places = keyPositions(command, args);
  if (places === oneKey) return [keyAt(args, 1)];
  const keys: string[] = [];
  if (places === undefined) return keys;
  const [first, last, step] = places;
  const end = last < 0 ? args.count + last : Math.min(last, args.count - 1);
  for (let index = first; index <= end; index += step) keys.push(keyAt(args, index));
  return keys;
}

function keyAt(args: Arguments, index: number): string {
  return args.text(index) ?? keyOfBytes(args.raw(index));
}

export function keyOf({ keys }: Call): string {
  return keys[0] as string;
}

/** Returns the arguments from `first` up to `end` as byte strings. */
export function argumentsFrom({ args }: Call, first: number, end: number = args.count): string[] {
  return Array.from({ length: end - first }, (_, at) => args.raw(first + at));
}

/** Returns false if it has refused the command, because one of these patterns is too long. */
export function checkPatterns({ args, reply }: Call, first: number, end = first + 1): boolean {
  for (let at = first; at < end; at++) {
    if (args.bytesOf(at) <= limits.redisPatternBytesMax) continue;
    reply.refuse("patternTooLong");
    return false;
  }
  return true;
}

/** Subscriptions and watched keys may each take as much heap as the indexes. It refuses more. */
export function hasCapacityForNames(
  call: Call,
  usedBytes: number,
  names: readonly string[],
): boolean {
  const bytes = names.reduce((sum, name) => sum + name.length + limits.redisNameBytes, usedBytes);
  const hasRoom = bytes <= call.indexes.bytesMax;
  if (!hasRoom) call.reply.refuse("namesTooMany");
  return hasRoom;
}

export function refuseCount({ args, reply }: Pick<Call, "args" | "reply">): void {
  const name = args.raw(0).toLowerCase();
  reply.refuse("wrongArguments", `ERR wrong number of arguments for '${name}' command`);
}

export function replyOk({ reply }: Call, refusal: Refusal | Oversize | undefined): void {
  if (refusal === undefined) reply.ok();
  else reply.refuse(refusal);
}
