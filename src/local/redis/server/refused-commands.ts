import { LimitRefusals } from "../../limit-refusals.ts";
import { findCommand } from "../commands/command-table.ts";
import type { Arguments } from "../resp/arguments.ts";
import type { Overlong } from "../resp/command-stream.ts";
import type { Oversize, Refusal } from "../resp/refusals.ts";
import type { KeyLimits } from "../sessions/key-limits.ts";
import { loggedNameOf } from "./command-names.ts";

/** These refusals are for limits that Redis lacks, or sets far higher. */
const limitRefusals = [
  "keyInvalid",
  "tooLarge",
  "itemsTooMany",
  "patternTooLong",
  "namesTooMany",
  "keyTooLarge",
  "keysDoNotFit",
  "replyTooLarge",
  "listTooLong",
  "messageTooLarge",
  "keysTooMany",
  "channelsTooMany",
  "queueTooLong",
  "cursorUnknown",
] as const satisfies readonly Refusal[];

type OfLimit = (typeof limitRefusals)[number];

/** A value that is `tooLarge` counts as `sessionTooLarge` if its key is known as a session. */
export type RedisLimit = OfLimit | "sessionTooLarge" | "commandTooLong";

/** Why a command that may work with Redis was refused here. Each cause has its own remedy. */
export type Cause =
  "unsupported" | "caching" | "options" | "evicted" | "lua" | "script" | "password";

/** Redis gives these errors, too. */
type Ordinary =
  | `not${"Integer" | "Float" | "Number" | "Range" | "Timeout"}`
  | ("overflow" | "wrongType" | "noSuchKey" | "noScript" | "scriptFailed" | "databaseInvalid")
  | ("nestedMulti" | "watchInMulti" | "withoutMulti" | "transactionAborted" | "subscriberOnly")
  | ("protocolUnsupported" | "noPassword" | "wrongArguments");

/** These end the connection, or come with a state of the node that `doctor` shows anyway. */
type Noticed =
  | ("protocolError" | "clientsTooMany" | "stillJoining" | "leaseMissing" | "lockLost")
  | ("backingUnavailable" | "backlogFull" | "peersSilent" | "partlyDone" | "writeOvertaken")
  | ("passwordLate" | "unauthenticatedTooMany" | "unauthenticatedTooLong" | "http");

/**
 * The compiler demands a cause for every other refusal. A syntax error has one, because it is also
 * the reply to an unsupported option.
 */
const causes: Partial<Record<Refusal, Cause>> = {
  unknownCommand: "unsupported",
  unknownSubcommand: "unsupported",
  notSupported: "unsupported",
  listIsQueue: "unsupported",
  clientCaching: "caching",
  syntax: "options",
  pageMissing: "evicted",
  scriptUnknown: "lua",
  keyUndeclared: "script",
  scriptTooLong: "script",
  scriptTooSlow: "script",
  scriptTooLarge: "script",
  wrongPassword: "password",
  passwordMissing: "password",
} satisfies Record<Exclude<Refusal, Ordinary | Noticed | OfLimit>, Cause>;

export interface RefusedCommand {
  readonly command: string;
  readonly cause: Cause;
  count: number;
}

/**
 * Counts refused commands by their names, because some libraries take an error for success, and
 * nobody else would notice. The names come from a fixed list, which bounds the table.
 */
export class RefusedCommands {
  readonly overLimits = new LimitRefusals<RedisLimit>();
  readonly #all = new Map<string, RefusedCommand>();

  note(reason: Refusal, args: Arguments, oversize?: Oversize): void {
    if (isOfLimit(reason)) this.#noteLimit(reason, args, oversize);
    const cause = causes[reason];
    if (cause === undefined) return;
    const name = reason === "wrongPassword" ? "AUTH" : loggedNameOf(args);
    if (name === undefined) return;
    // A client without the password must not control what the log shows.
    const command = reason === "passwordMissing" ? "commands before AUTH" : name;
    this.#all.getOrInsert(`${cause} ${command}`, { command, cause, count: 0 }).count += 1;
  }

  /** Such a command ends its connection, and PHP then only logs that it could not save. */
  noteOverlong({ start, argumentBytes }: Overlong, keyLimits: KeyLimits): void {
    const key = firstKeyOf(start);
    const oversize = key === undefined ? undefined : keyLimits.oversizeOf(key, argumentBytes);
    this.#noteLimit(oversize ? "tooLarge" : "commandTooLong", start, oversize);
  }

  #noteLimit(reason: RedisLimit, args: Arguments, oversize: Oversize | undefined): void {
    const name = args.count === 0 ? "other commands" : loggedNameOf(args);
    if (name === undefined) return;
    const limit = oversize?.isSession ? "sessionTooLarge" : reason;
    const excess = oversize && { size: oversize.size, limit: oversize.limit };
    this.overLimits.note(limit, name, oversize?.key ?? firstKeyOf(args), excess);
  }

  /** The count of each command, whatever the cause. */
  get counts(): Record<string, number> {
    const counts: Record<string, number> = {};
    for (const { command, count } of [...this.all, ...this.overLimits.all])
      counts[command] = (counts[command] ?? 0) + count;
    return counts;
  }

  /** The commands are in the order of their first refusal. */
  get all(): readonly Readonly<RefusedCommand>[] {
    return [...this.#all.values()];
  }
}

function isOfLimit(reason: Refusal): reason is OfLimit {
  return limitRefusals.includes(reason as OfLimit);
}

/** Other arguments may be secrets, so only a command that begins with its key shows one. */
function firstKeyOf(args: Arguments): string | undefined {
  const keys = args.count > 1 ? findCommand(args)?.keys : undefined;
  return keys?.[0] === 1 ? args.raw(1) : undefined;
}
