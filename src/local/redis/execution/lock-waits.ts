/** phpredis polls for its session lock, and goes on without it, and unable to save, after its last try. */
import type { Connection } from "../../socket/connection.ts";
import type { Keyspace } from "../keyspace/keyspace.ts";
import { type Entry, keepAliveMark } from "../keyspace/record-layout.ts";
import { limits } from "../limits.ts";
import type { Arguments } from "../resp/arguments.ts";
import type { HeldLocks } from "../sessions/held-locks.ts";
import { phpLockOf } from "../sessions/php-locks.ts";

interface LockCall {
  readonly args: Arguments;
  readonly keyspace: Keyspace;
  readonly client: { readonly connection: Connection };
  readonly databases: { readonly locks: HeldLocks };
}

export class LockWait {
  /** A delayed reply would cross the close of a sidecar that stops. */
  mayDelay = true;
  /** Whether the last try has ended with an error, or has waited too long for an orphaned lock. */
  #hasFailed = false;
  #denials = 0;
  /** The deadline of the awaited lock, and since when it has been the same. */
  #seen = { deadlineMs: 0, sinceMs: 0 };

  /** Whether the command repeats a try that has failed. Only a lost connection ends that loop. */
  isHopeless(args: Arguments, keyspace: Keyspace): boolean {
    const hadFailed = this.#hasFailed;
    this.#hasFailed = awaitedBy(args, keyspace) !== undefined;
    if (!this.#hasFailed) this.#denials = 0;
    return hadFailed && this.#hasFailed;
  }

  /** Notes a reply to `SET` that is no error. `rival` is the lock, if another request has it. */
  answered({ args, client, databases, keyspace }: LockCall, rival: Entry | undefined): void {
    if (!this.#hasFailed) return;
    this.#hasFailed = false;
    if (rival === undefined) return;
    databases.locks.denied(rival.id, args.raw(2));
    if (!rival.held.record.has(keepAliveMark.name) && awaitedBy(args, keyspace) !== "certain")
      return;
    // An earlier release stores a lock without a TTL, and its holder may be dead.
    if (rival.held.expiresAtMs === 0) keyspace.renewLock(rival.held, limits.redisLockTtlMsMax);
    const [deadlineMs, nowMs] = [rival.held.record.expiry.idleDeadlineMs, keyspace.keys.nowMs()];
    if (this.#denials === 0 || deadlineMs !== this.#seen.deadlineMs)
      this.#seen = { deadlineMs, sinceMs: nowMs };
    this.#hasFailed = nowMs > this.#seen.sinceMs + limits.redisLockOrphanWaitMs;
    // Slower replies make a limited number of tries outlast a long request.
    if (++this.#denials > limits.redisLockQuickTriesMax && this.mayDelay)
      setTimeout(client.connection.holdReplies(), limits.redisLockSlowTryMs).unref();
  }
}

/** Tells whether the command asks for a lock of phpredis. */
function awaitedBy(args: Arguments, keyspace: Keyspace): ReturnType<typeof phpLockOf> {
  if (args.count < 4 || !args.id.endsWith("_LOCK") || args.word(0) !== "SET") return undefined;
  return args.word(3) === "NX" ? phpLockOf(keyspace, args.id, args.raw(2)) : undefined;
}
