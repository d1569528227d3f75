import { loggedNameOf } from "../execution/command-names.ts";
import type { Refusal } from "../execution/refusals.ts";
import type { Arguments } from "../resp/arguments.ts";

/** Why a command that may work with Redis was refused here. Each cause has its own remedy. */
export type Cause =
  | "unsupported"
  | "caching"
  | "options"
  | "limit"
  | "evicted"
  | "lua"
  | "script"
  | "password";

/** Redis gives these errors, too. */
type Ordinary =
  | `not${"Integer" | "Float" | "Number" | "Range" | "Timeout"}`
  | ("overflow" | "wrongType" | "noSuchKey" | "noScript" | "scriptFailed" | "databaseInvalid")
  | ("nestedMulti" | "watchInMulti" | "withoutMulti" | "transactionAborted" | "subscriberOnly")
  | ("protocolUnsupported" | "noPassword");

/** These end the connection, or come with a state of the node that `doctor` shows anyway. */
type Noticed =
  | ("protocolError" | "clientsTooMany" | "stillJoining" | "leaseMissing" | "lockLost")
  | ("backingUnavailable" | "backlogFull" | "peersSilent" | "partlyDone")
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
  wrongArguments: "options",
  keyInvalid: "limit",
  tooLarge: "limit",
  itemsTooMany: "limit",
  patternTooLong: "limit",
  namesTooMany: "limit",
  keyTooLarge: "limit",
  keysDoNotFit: "limit",
  replyTooLarge: "limit",
  listTooLong: "limit",
  messageTooLarge: "limit",
  keysTooMany: "limit",
  channelsTooMany: "limit",
  queueTooLong: "limit",
  cursorUnknown: "limit",
  pageMissing: "evicted",
  scriptUnknown: "lua",
  keyUndeclared: "script",
  scriptTooLong: "script",
  scriptTooSlow: "script",
  scriptTooLarge: "script",
  wrongPassword: "password",
  passwordMissing: "password",
} satisfies Record<Exclude<Refusal, Ordinary | Noticed>, Cause>;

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
  readonly #all = new Map<string, RefusedCommand>();

  note(reason: Refusal, args: Arguments): void {
    const cause = causes[reason];
    if (cause === undefined) return;
    const name = reason === "wrongPassword" ? "AUTH" : loggedNameOf(args);
    if (name === undefined) return;
    // A client without the password must not control what the log shows.
    const command = reason === "passwordMissing" ? "commands before AUTH" : name;
    const key = `${cause} ${command}`;
    const refused = this.#all.get(key) ?? { command, cause, count: 0 };
    refused.count += 1;
    this.#all.set(key, refused);
  }

  /** The count of each command, whatever the cause. */
  get counts(): Record<string, number> {
    const counts: Record<string, number> = {};
    for (const { command, count } of this.all) counts[command] = (counts[command] ?? 0) + count;
    return counts;
  }

  /** The commands are in the order of their first refusal. */
  get all(): readonly Readonly<RefusedCommand>[] {
    return [...this.#all.values()];
  }
}
