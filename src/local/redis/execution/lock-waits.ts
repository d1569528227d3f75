/** phpredis polls for its session lock, and goes on without it, and unable to save, after its last try. */
import type { Connection } from "../../socket/connection.ts";
import type { Keyspace } from "../keyspace/keyspace.ts";
import type { Entry } from "../keyspace/record-layout.ts";
import { limits } from "../limits.ts";
import type { Arguments } from "../resp/arguments.ts";
import { isPhpLock } from "../sessions/lock-keys.ts";

export class LockWait {
  /** A delayed reply would cross the close of a sidecar that stops. */
  mayDelay = true;
  /** Whether the last try has ended with an error, or has waited too long for an orphaned lock. */
  #hasFailed = false;
  #denials = 0;
  /** The deadline of the awaited lock, and since when it has been the same. */
  #seen = { deadlineMs: 0, sinceMs: 0 };

  /** Whether the command repeats a try that has failed. Only a lost connection ends that loop. */
  isHopeless(args: Arguments): boolean {
    const hadFailed = this.#hasFailed;
    this.#hasFailed = isTry(args);
    if (!this.#hasFailed) this.#denials = 0;
    return hadFailed && this.#hasFailed;
  }

  /** Notes a reply to `SET` that is no error. `rival` is the lock, if another request has it. */
  answered(connection: Connection, keyspace: Keyspace, rival: Entry | undefined): void {
    if (!this.#hasFailed) return;
    this.#hasFailed = false;
    if (rival === undefined) return;
    // An earlier release stores a lock without a TTL, and its holder may be dead.
    if (rival.held.expiresAtMs === 0) keyspace.expireLock(rival.held, limits.redisLockTtlMsMax);
    const [deadlineMs, nowMs] = [rival.held.record.expiry.idleDeadlineMs, keyspace.keys.nowMs()];
    if (this.#denials === 0 || deadlineMs !== this.#seen.deadlineMs)
      this.#seen = { deadlineMs, sinceMs: nowMs };
    this.#hasFailed = nowMs > this.#seen.sinceMs + limits.redisLockOrphanWaitMs;
    // Slower replies make a limited number of tries outlast a long request.
    if (++this.#denials > limits.redisLockQuickTriesMax && this.mayDelay)
      setTimeout(connection.holdReplies(), limits.redisLockSlowTryMs).unref();
  }
}

function isTry(args: Arguments): boolean {
  if (args.count < 4 || !args.id.endsWith("_LOCK") || args.word(0) !== "SET") return false;
  return args.word(3) === "NX" && isPhpLock(args.id, args.raw(2));
}
