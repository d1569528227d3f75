import { type Call, isWrite } from "../call/command.ts";
import { phpLockSuffix } from "../sessions/lock-keys.ts";
import type { TakenLock } from "../sessions/lock-state.ts";
import type { LogoutRules } from "../sessions/logout-rules.ts";
import { releaseLock } from "../sessions/stored-locks.ts";

/** Returns the client's session lock if the command deletes it, also in a transaction or a script. */
export function deletedOwnLock({
  command,
  args,
  keys,
  keyspace,
  client,
}: Call): TakenLock | undefined {
  const lock = client.takenLock;
  // A script's trial has its own view of a keyspace, so the numbers of the databases are compared.
  if (lock?.keyspace.database !== keyspace.database) return undefined;
  if (!keys.includes(lock.key)) return undefined;
  const { access, releasedToken } = command;
  // A release with another request's token leaves this client's lock in use.
  const deletes = releasedToken ? releasedToken(args) === lock.token : access === "remove";
  return deletes ? lock : undefined;
}

/**
 * Whether the command is a release whose reply need not wait for peers. A peer that does not have the
 * release yet merely makes the next request try again.
 */
export function isAnsweredAtOnce(call: Call): boolean {
  const lock = deletedOwnLock(call);
  if (lock === undefined) return false;
  // Another key of the command may be a session, and a logout has to wait for peers.
  if (call.keys.length > 1) return false;
  // A request of phpredis tries again within milliseconds, but CodeIgniter 3 first sleeps for a second.
  return lock.key.endsWith(phpLockSuffix);
}

/**
 * Releases session locks by token on a node that doubts its memory. Such a release needs neither its
 * peers nor the backing store, and a refusal would block the user until the lock expires.
 */
export class LockReleases {
  readonly #rules: LogoutRules;
  /** How many writes wait for each key. A client that has timed out sends its release elsewhere. */
  readonly #waitingWrites = new Map<string, number>();

  constructor(rules: LogoutRules) {
    this.#rules = rules;
  }

  /** Notes that a command begins to wait. The returned function ends that. */
  waits({ command, keys: [key] }: Call): (() => void) | undefined {
    if (key === undefined || !isWrite(command)) return undefined;
    this.#count(key, 1);
    return () => this.#count(key, -1);
  }

  #count(key: string, change: number): void {
    const count = (this.#waitingWrites.get(key) ?? 0) + change;
    if (count > 0) this.#waitingWrites.set(key, count);
    else this.#waitingWrites.delete(key);
  }

  /** Whether the command may be a release, and would overtake no save that the next holder must see. */
  mayGoAhead({ command, client, keys: [key = ""] }: Call): boolean {
    if (command.releasedToken === undefined || !this.#rules.isSessionLock(key)) return false;
    const isSaving = this.#waitingWrites.has(this.#rules.sessionOfLock(key));
    return !isSaving && !client.connection.holdsReplies;
  }

  /** Runs the command and replies if it releases a session lock that memory has. */
  release({ command, args, keys: [key = ""], keyspace, reply }: Call): boolean {
    const token = command.releasedToken?.(args);
    if (token === undefined || !this.#rules.isSessionLock(key)) return false;
    if (!releaseLock({ keyspace, key, token })) return false;
    reply.integer(1);
    return true;
  }
}
