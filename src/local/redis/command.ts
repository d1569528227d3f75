import type { SessionView } from "../../core/commands/commands.ts";
import type { SessionService } from "../service.ts";
import type { Arguments } from "./arguments.ts";
import type { Channels } from "./channels.ts";
import type { ClientState } from "./client-state.ts";
import type { KeyEvents } from "./key-events.ts";
import { type Keyspace, type Kind, kindOf } from "./keyspace.ts";
import type { ScriptCache } from "./lua/script-cache.ts";
import type { Refusal } from "./refusals.ts";
import type { ReplyWriter } from "./reply-writer.ts";
import type { ScanCursors } from "./scan-cursors.ts";

/** A command as it runs. It writes exactly one reply. */
export interface Call {
  readonly args: Arguments;
  /** The keys that the command names, as text. */
  readonly keys: readonly string[];
  readonly client: ClientState;
  readonly reply: ReplyWriter;
  readonly keyspace: Keyspace;
  readonly service: SessionService;
  readonly cursors: ScanCursors;
  readonly scripts: ScriptCache;
  readonly channels: Channels;
  readonly events: KeyEvents;
  /** Whether it is a part of a transaction or a script. */
  readonly isQueued: boolean;
  /** Runs a command of a transaction, whose sessions are known. */
  readonly runQueued: (args: Arguments, client: ClientState) => void;
  /** Runs a command of a script, and refuses it if it names a key that is not `declared`. */
  readonly runScripted: (args: Arguments, client: ClientState, declared: Set<string>) => void;
}

export interface Command {
  /** In lower case, as errors name it. */
  readonly name: string;
  /** How many arguments it has, its name included; negative: at least. */
  readonly arity: number;
  /** Which of them are keys: from the first to the last (negative: from the end), in steps. */
  readonly keys?: readonly [first: number, last: number, step: number];
  /** In place of `keys`: this argument says how many keys follow it. */
  readonly keyCountAt?: number;
  /** It concerns all keys, which a joining node does not know. */
  readonly isAboutAll?: true;
  /** A client of RESP2 may send it while it has subscriptions. */
  readonly isForSubscribers?: true;
  /** It runs between MULTI and EXEC, too. */
  readonly isNotQueued?: true;
  readonly run: (call: Call) => void;
}

export type Run = Command["run"];
/** The same for a command on a key that was looked up; undefined: there is none. */
export type RunOn = (call: Call, found: SessionView | undefined) => void;

export const oneKey = [1, 1, 1] as const;
export const allKeys = [1, -1, 1] as const;

/** Which arguments are keys. A command whose count of keys is wrong has none, and refuses itself. */
export function placesOfKeys({ keys, keyCountAt }: Command, args: Arguments): Command["keys"] {
  if (keyCountAt === undefined) return keys;
  const count = args.integer(keyCountAt) ?? 0;
  const last = keyCountAt + count;
  return count > 0 && last < args.count ? [keyCountAt + 1, last, 1] : undefined;
}

export function keyOf({ keys }: Call): string {
  return keys[0] as string;
}

/** Looks a key up for a client, and notes if it is told that there is none. */
export function findFor({ keyspace, client }: Call, key: string): SessionView | undefined {
  const found = keyspace.find(key);
  if (found === undefined) client.readSet.missed(key);
  else client.readSet.forget(key);
  return found;
}

/** A command on a key that holds this kind of value, or nothing. */
export function on(kind: Kind, run: RunOn): Command["run"] {
  return (call) => {
    const found = findFor(call, keyOf(call));
    if (found !== undefined && kindOf(found) !== kind) call.reply.refuse("wrongType");
    else run(call, found);
  };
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
