import type { SessionService } from "../../service.ts";
import { Collection } from "../collections/collection.ts";
import type { Databases } from "../keyspace/databases.ts";
import { keyOfBytes } from "../keyspace/key-ids.ts";
import type { Keyspace } from "../keyspace/keyspace.ts";
import type { CollectionKind, Entry } from "../keyspace/record-layout.ts";
import type { ScanCursors } from "../keyspace/scan-cursors.ts";
import type { ScriptCache } from "../lua/script-cache.ts";
import type { ScriptKeys } from "../lua/script-keys.ts";
import type { Channels } from "../pubsub/channels.ts";
import type { KeyEvents } from "../pubsub/key-events.ts";
import type { Activity } from "../reporting/activity.ts";
import type { Arguments } from "../resp/arguments.ts";
import type { ReplyWriter } from "../resp/reply-writer.ts";
import type { ClientState } from "../server/client-state.ts";
import type { Refusal } from "./refusals.ts";

/** A command as it runs. It writes exactly one reply. */
export interface Call {
  readonly command: Command;
  readonly args: Arguments;
  /** The keys that the command names, as text. */
  readonly keys: readonly string[];
  /** The records in which they may lie. The first is the own id of the first key. */
  readonly ids: readonly string[];
  readonly client: ClientState;
  readonly reply: ReplyWriter;
  /** The database that the client has selected. */
  readonly keyspace: Keyspace;
  readonly databases: Databases;
  readonly service: SessionService;
  readonly cursors: ScanCursors;
  readonly scripts: ScriptCache;
  readonly channels: Channels;
  readonly events: KeyEvents;
  readonly activity: Activity;
  /** Whether it is a part of a transaction or a script. */
  readonly isQueued: boolean;
  /** Whether it has a lease when it runs, or goes without one; see claims.ts. */
  mayClaim: boolean;
  /** How often it has asked for a lease that it lacked. */
  readonly restarts: number;
  /** Since when it has waited, if it has; see waits.ts. */
  startMs: number | undefined;
  /** Runs a command of a transaction, whose sessions are known. */
  readonly runQueued: (args: Arguments, client: ClientState) => void;
  /** Runs a command of a script, or throws `LeaseNeeded` if the script has to begin again. */
  readonly runScripted: (args: Arguments, client: ClientState, keys: ScriptKeys) => void;
  /** Runs a part of a long command like a command, and so may block the client. */
  readonly runPart: (part: Part, client: ClientState, reply: ReplyWriter) => void;
}

/** The arguments from `first` on, of which each key or item has `step`. */
export interface ArgumentList {
  readonly first: number;
  readonly step: number;
  /** They are items that are written to such a collection, in any order. */
  readonly writtenTo?: CollectionKind;
}

export interface Command {
  /** In lower case, as errors name it. */
  readonly name: string;
  /** How many arguments it has, its name included; negative: at least. */
  readonly arity: number;
  /** The subcommands that it has, in lower case, for `import --check`. */
  readonly subcommands?: readonly string[];
  /** Which of them are keys: from the first to the last (negative: from the end), in steps. */
  readonly keys?: readonly [first: number, last: number, step: number];
  /** In place of `keys`: this argument says how many keys follow it. */
  readonly keyCountAt?: number;
  /** Its keys or items, if it may work on them in parts. Undefined: these must not be cut. */
  readonly list?: (args: Arguments) => ArgumentList | undefined;
  /** Its count may need a lease; see claims.ts. */
  readonly isCounting?: true;
  /** It concerns all keys, which a joining node does not know. */
  readonly isAboutAll?: true;
  /** A client of RESP2 may send it while it has subscriptions. */
  readonly isForSubscribers?: true;
  /** It runs between MULTI and EXEC, too. */
  readonly isNotQueued?: true;
  /** Does slow work beforehand, for which a lease might be too short. It writes no reply. */
  readonly prepare?: (args: Arguments) => void;
  /** Whether a conditional command would write nothing now, and so needs no lease. */
  readonly onlyReads?: (call: Call) => boolean;
  readonly run: (call: Call) => void;
}

/** A part of a long command; see command-parts.ts. */
export interface Part {
  readonly command: Command;
  readonly args: Arguments;
}

export type Run = Command["run"];

export const oneKey = [1, 1, 1] as const;
export const allKeys = [1, -1, 1] as const;
export const listOfKeys = (): ArgumentList => ({ first: 1, step: 1 });

export function listOfItems(writtenTo?: CollectionKind): () => ArgumentList {
  return () => ({ first: 2, step: 1, ...(writtenTo && { writtenTo }) });
}

/** Which arguments are keys. A command whose count of keys is wrong has none, and refuses itself. */
function placesOfKeys({ keys, keyCountAt }: Command, args: Arguments): Command["keys"] {
  if (keyCountAt === undefined) return keys;
  const count = args.integer(keyCountAt) ?? 0;
  const last = keyCountAt + count;
  return count > 0 && last < args.count ? [keyCountAt + 1, last, 1] : undefined;
}

export function keysOf(command: Command, args: Arguments): string[] {
  const places = placesOfKeys(command, args);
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

/** The arguments from this one on, as bytes. */
export function argumentsFrom({ args }: Call, first: number): string[] {
  return Array.from({ length: args.count - first }, (_, at) => args.raw(first + at));
}

/** Looks a key up for a client, and notes if it is told that there is none. */
export function findFor({ keyspace, client }: Call, key: string): Entry | undefined {
  const found = keyspace.find(key);
  if (found === undefined) client.readSet.missed(key);
  return found;
}

export type RunOn = (call: Call, items: Collection) => void;

/** A command that reads a key that holds this kind of collection, or nothing. */
export function reading(kind: CollectionKind, run: RunOn): Run {
  return on(kind, true, run);
}

/** The same for one that writes, and so does not tell its client of a logout. */
export function writing(kind: CollectionKind, run: RunOn): Run {
  return on(kind, false, run);
}

function on(kind: CollectionKind, isRead: boolean, run: RunOn): Run {
  return (call) => {
    const { client, keyspace, reply } = call;
    const slot = keyspace.locate(keyOf(call));
    const exists = keyspace.exists(slot);
    if (exists && slot.kind !== kind) return reply.refuse("wrongType");
    if (!exists && isRead) client.readSet.missed(slot.key);
    else if (isRead) client.readSet.succession.found(slot.key);
    run(call, new Collection(keyspace, slot, kind, exists, !call.isQueued));
  };
}

/** Writes the changes of a collection. Returns false if that was refused, and the client told so. */
export function commit({ client, reply }: Call, items: Collection, isNew = false): boolean {
  const refusal = items.commit(client.readSet, isNew);
  if (refusal !== undefined) reply.refuse(refusal);
  return refusal === undefined;
}

/** The command has too many arguments, or one too few. */
export function refuseCount({ args, reply }: Call): void {
  const name = args.raw(0).toLowerCase();
  reply.refuse("wrongArguments", `ERR wrong number of arguments for '${name}' command`);
}

/** Replies with OK unless the write was refused. */
export function replyOk({ reply }: Call, refusal: Refusal | undefined): void {
  if (refusal === undefined) reply.ok();
  else reply.refuse(refusal);
}
