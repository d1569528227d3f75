/**
 * Only running a script shows what it does. So it first runs without a lease, and that run counts if
 * it has done no more than this:
 *
 * - It has read. Like any read, it sees all writes that were acknowledged before it.
 * - It has made renewals that can be deferred, and so lose against all later writes.
 * - Its last command has deleted a session lock. The tombstone is stamped just after the lock that
 *   the script has seen, so it cannot end the lock of a later holder.
 *
 * Anything else ends the trial before it is written. The renewals are taken back, and the script
 * runs again under a lease.
 */
import type { Ending } from "../../../core/commands/commands.ts";
import type { Edit, Held } from "../../../core/commands/key-commands.ts";
import type { Stamp } from "../../../session/stamp.ts";
import { type Call, hasEffect, isConditional, keyOf } from "../call/command.ts";
import { LeaseNeeded } from "../call/lease-needed.ts";
import { childrenOf } from "../keyspace/pages.ts";
import { isLock } from "../sessions/lock-keys.ts";

export class Trial {
  readonly #script: Call;
  /** The records that the script has used besides those of its declared keys. */
  readonly #unleased: ReadonlySet<string>;
  readonly #undos: (() => void)[] = [];
  #hasReadTtl = false;
  /** The release of a lock, which is written when the script has ended. */
  #release: (() => void) | undefined;

  constructor(script: Call, unleased: ReadonlySet<string>) {
    this.#script = script;
    this.#unleased = unleased;
  }

  /** Throws `LeaseNeeded`, or another obstacle, only after it has taken back what the script did. */
  run<Result>(run: () => Result): Result {
    const { sharedLease, readSet } = this.#script.client;
    // A lease that the connection holds was planned for this script too, which so runs only once.
    if (sharedLease !== undefined || this.#mayBeTorn()) this.#fail();
    this.#undos.push(readSet.succession.checkpoint());
    try {
      const result = run();
      this.#release?.();
      return result;
    } catch (thrown) {
      for (const undo of this.#undos.reverse()) undo();
      throw thrown;
    }
  }

  /** Returns the command with a keyspace that lets no other write through. */
  vet(call: Call): Call {
    const { command, args, ids, keyspace } = call;
    if (this.#release !== undefined) this.#fail();
    this.#hasReadTtl ||= command.showsTtl === true;
    if (!hasEffect(command)) return call;
    // Without keys it publishes or flushes, which does not pass through a keyspace.
    if (ids.length === 0 || isConditional(command, args)) this.#fail();
    const edit = (_: string, held: Held | undefined, edit: Edit) => this.#renew(held, edit);
    const destroy = (id: string, ending?: Ending) => {
      this.#releaseLock(call, id, ending);
      return { applied: true, stamp: undefined, refusal: undefined };
    };
    return { ...call, keyspace: keyspace.over({ ...keyspace.keys, edit }, destroy) };
  }

  /**
   * Whether only a part of another node's script or transaction may have arrived. The writes to one
   * record arrive together, but those to several keys or pages may not.
   */
  #mayBeTorn(): boolean {
    const { keys, ids, keyspace } = this.#script;
    return ids.some((id) => {
      const held = keyspace.keys.lookUp(id, false);
      if (held === undefined) return false;
      if (held.isVisible && childrenOf(keyspace.keys, held).length > 0) return true;
      return keys.length > 1 && !keyspace.keys.isOnAllPeers(held);
    });
  }

  /** A crash or a rival may undo a renewal. That would break a lock, or a TTL made from the last one. */
  #renew(held: Held | undefined, edit: Edit): Stamp {
    if (held === undefined || this.#hasReadTtl || isLock(held.record)) this.#fail();
    this.#undos.push(this.#script.keyspace.keys.renew(held, edit) ?? this.#fail());
    return held.record.newest;
  }

  #releaseLock(call: Call, id: string, ending: Ending | undefined): void {
    const { keys, keyspace, service, sessions } = call;
    const key = keyOf(call);
    const { held, kind } = keyspace.locate(key, false);
    const isOnlyKey = keys.length === 1 && this.#script.keys.length === 1;
    if (!isOnlyKey || this.#unleased.size > 0 || held?.record.id !== id) this.#fail();
    const isSessionLock =
      kind === "string" && isLock(held.record) && sessions.rules.isSessionLock(key);
    if (!isSessionLock || !keyspace.keys.mayBackdateEnd(held)) this.#fail();
    // The release must not overtake a save in the same pipeline, which the next holder has to see.
    if (this.#release !== undefined || this.#script.client.connection.holdsReplies) this.#fail();
    this.#release = () => service.destroy(id, { ...ending, isBackdated: true });
  }

  #fail(): never {
    throw new LeaseNeeded([...this.#unleased]);
  }
}
