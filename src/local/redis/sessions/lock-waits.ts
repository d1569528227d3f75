/**
 * Watches a request that waits for its session lock; held-locks.ts has the side of the holder.
 *
 * phpredis repeats `SET key token NX` up to `lock_retries` times, whatever the reply. After the last
 * try, the request goes on without the lock, and cannot save. Only a lost connection ends the tries
 * early, and fails the request. The sidecar steps in twice:
 *
 * The holder runs for long:
 * 1. Each try is denied, and the tries would run out before the holder has finished.
 * 2. So after the first 1000 denials the sidecar delays each reply, and the remaining tries last longer.
 *
 * The lock will not come soon:
 * 1. A try ends with an error, or the lock's TTL has not been renewed for 31 s, so its holder may be dead.
 * 2. phpredis would go on trying, and the waiting requests would take all workers of the server.
 * 3. So the sidecar answers the next try by closing the connection.
 */
import type { Connection } from "../../socket/connection.ts";
import type { Keyspace } from "../keyspace/keyspace.ts";
import { type Entry, keepAliveMark } from "../keyspace/record-layout.ts";
import { limits } from "../limits.ts";
import type { Arguments } from "../resp/arguments.ts";
import type { HeldLocks } from "./held-locks.ts";
import { phpLockSuffix } from "./lock-keys.ts";
import type { LogoutRules } from "./logout-rules.ts";
import { type Certainty, phpLockOf } from "./php-locks.ts";

interface LockCall {
  readonly args: Arguments;
  readonly keyspace: Keyspace;
  readonly client: { readonly connection: Connection };
  readonly sessions: { readonly locks: HeldLocks; readonly rules: LogoutRules };
}

/**
 * What has become of the client's last command.
 *
 * | state      | the last command                    | entered by | a further try |
 * | ---------- | ----------------------------------- | ---------- | ------------- |
 * | `idle`     | was no try                          | `admit`    | runs          |
 * | `asked`    | is a try that runs, or has failed   | `admit`    | is hopeless   |
 * | `answered` | was a try, and got `OK` or a denial | `answered` | runs          |
 * | `overdue`  | was a try that has waited too long  | `answered` | is hopeless   |
 */
type WaitState = "idle" | "asked" | "answered" | "overdue";

export class LockWait {
  /** This is false while the sidecar stops, since it could close the connection before a delayed reply. */
  mayDelay = true;
  #state: WaitState = "idle";
  /** The denials since the client last sent anything but a try. */
  #denials = 0;
  /** When the awaited lock expires, and since when no renewal has changed that. */
  #seen = { deadlineMs: 0, sinceMs: 0 };

  /** Notes the client's next command. If that is a hopeless try, the caller has to close the connection. */
  admit(args: Arguments, keyspace: Keyspace, rules: LogoutRules): "runs" | "hopeless" {
    if (triedLockOf(args, keyspace, rules) === undefined) {
      this.#state = "idle";
      this.#denials = 0;
      return "runs";
    }
    const before = this.#state;
    this.#state = "asked";
    return before === "asked" || before === "overdue" ? "hopeless" : "runs";
  }

  /** Notes a reply to `SET` that is no error. `rival` is the lock, if another request has it. */
  answered(call: LockCall, rival: Entry | undefined): void {
    const { args, sessions, keyspace } = call;
    // This `SET` was no try for a session lock.
    if (this.#state !== "asked") return;
    this.#state = "answered";
    // The client has got the lock.
    if (rival === undefined) return;
    sessions.locks.denied(rival.id, args.raw(2));
    // The key may be the lock of a job, whose TTL and whose waiting clients are left alone.
    if (!isSurelySessionLock(call, rival)) return;
    // An older version of the sidecar may store a lock without a TTL, and the holder may be dead.
    if (rival.held.expiresAtMs === 0) keyspace.mark(rival.held, [], limits.redisLockTtlMsMax);
    this.#countDenial(call, rival);
  }

  #countDenial({ client, keyspace }: LockCall, rival: Entry): void {
    const deadlineMs = rival.held.record.expiry.idleDeadlineMs;
    const nowMs = keyspace.keys.nowMs();
    this.#denials += 1;
    // The wait counts from the first denial, or from the last renewal, which shows a live holder.
    if (this.#denials === 1 || deadlineMs !== this.#seen.deadlineMs)
      this.#seen = { deadlineMs, sinceMs: nowMs };
    if (nowMs > this.#seen.sinceMs + limits.redisLockOrphanWaitMs) this.#state = "overdue";
    // Slower replies make a limited number of tries outlast a long request.
    if (this.#denials > limits.redisLockQuickTriesMax && this.mayDelay)
      setTimeout(client.connection.holdReplies(), limits.redisLockSlowTryMs).unref();
  }
}

/** A lock that has had a keep-alive was confirmed by the node of its holder. */
function isSurelySessionLock({ args, keyspace, sessions }: LockCall, rival: Entry): boolean {
  return (
    rival.held.record.has(keepAliveMark.name) ||
    triedLockOf(args, keyspace, sessions.rules) === "certain"
  );
}

/** Tells how surely the command asks for a lock of phpredis, or returns undefined if it does not. */
function triedLockOf(
  args: Arguments,
  keyspace: Keyspace,
  rules: LogoutRules,
): Certainty | undefined {
  // Every command passes here, so the cheapest tests come first.
  if (args.count < 4 || !args.id.endsWith(phpLockSuffix)) return undefined;
  if (args.word(0) !== "SET" || args.word(3) !== "NX") return undefined;
  return phpLockOf(keyspace, rules, args.id, args.raw(2));
}
