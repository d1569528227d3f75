/** What a command may have to wait for. `CommandRunner` starts a wait, and comes back here after it. */
import type { Ack } from "../../../core/commands/commands.ts";
import { ackOfAll } from "../../../core/consistency/write-barrier.ts";
import type { Doubt, Need } from "../../../core/reads/doubts.ts";
import { resolveThenRun } from "../../resolve-then-run.ts";
import { runAtomically } from "../../run-atomically.ts";
import type { Lease, SessionService } from "../../service.ts";
import type { StartHold } from "../../start-hold.ts";
import {
  type Call,
  fitsOneStep,
  isConditional,
  markInUse,
  type ServerParts,
} from "../call/command.ts";
import type { IndexPending } from "../collections/indexes.ts";
import { findCommand } from "../commands/command-table.ts";
import { flushesId } from "../keyspace/key-ids.ts";
import { type PageMissing, pageGroupsOf } from "../keyspace/pages.ts";
import { limits } from "../limits.ts";
import { covers, planLease } from "./shared-lease.ts";

export type Failure = Doubt | "no_lease";

/** Ends a wait. It is called where the command's reply may be written. */
export type Resume = (failure?: Failure) => void;

/** Starts to wait, and calls `resume` once. */
export type Wait = (call: Call, resume: Resume) => void;

/** A wait for no peer ends when all writes so far have been sent. */
const ackOfNone: Ack = { ...ackOfAll, peers: 0 };

export class CallWaits {
  readonly #leasing: Pick<SessionService, "lease" | "resolve">;
  readonly #hold: StartHold | undefined;
  readonly #isLocal: boolean;

  constructor({ service, loader }: ServerParts, hold: StartHold | undefined, isLocal: boolean) {
    this.#leasing = { lease: service.lease, resolve: loader.resolve };
    this.#hold = hold;
    this.#isLocal = isLocal;
  }

  /**
   * The ordered list of waits. It returns the first that the command needs, and allocates nothing if
   * it needs none. A command that may use its client's lease is given that lease.
   */
  first(call: Call): Wait | undefined {
    // Other nodes may be waiting for the lease, so nothing else is waited for while it is held.
    if (call.lease !== undefined) return undefined;
    if (this.#isHeld(call)) return this.#forStart;
    if (mayHaveLostLock(call)) return forLockRecords;
    if (!call.isLoaded && listsBackingStore(call)) return forFlushes;
    if (!call.isLoaded && outrunsSending(call)) return forSending;
    // A large session may have arrived in the last wait, so this holds for a loaded command too.
    if (needsLargeTurn(call)) return forLargeTurn;
    if (this.needsLease(call)) return joinsSharedLease(call) ? undefined : this.#forLease;
    if (!call.isLoaded && hasDoubt(call)) return forRecords;
    return undefined;
  }

  /** Whether this wait would ask peers for the records of the command. */
  asksPeers(wait: Wait, call: Call): boolean {
    return wait === forRecords || (wait === this.#forLease && !call.isLoaded && hasDoubt(call));
  }

  needsLease(call: Call): boolean {
    const { command, args, ids } = call;
    if (this.#isLocal || ids.length === 0) return false;
    if (call.restarts > 0) return true;
    if (!isConditional(command, args)) return false;
    const { skipsLease } = command;
    return skipsLease === undefined || hasDoubt(call) || !skipsLease(call);
  }

  /** No peer can answer a command about all keys, so at the start it waits until the node is ready. */
  #isHeld({ command, client }: Call): boolean {
    if (!this.#hold?.isOn) return false;
    const queued = command.name === "exec" ? (client.transaction?.queue ?? []) : [];
    return command.isAboutAll === true || queued.some((each) => findCommand(each)?.isAboutAll);
  }

  readonly #forStart: Wait = (call, resume) => {
    const done = deferred(call, resume);
    this.#hold?.later(done);
  };

  readonly #forLease: Wait = (call, resume) => {
    const { scopes, followers } = planLease(call);
    const granted = (lease: Lease | Failure): void => {
      if (typeof lease !== "string") call.lease = { lease, scopes, followers, users: 0 };
      resume(typeof lease === "string" ? lease : undefined);
    };
    const { connection } = call.client;
    runAtomically(this.#leasing, connection, call.ids, granted, scopes, needOf(call, true));
  };
}

/** Whether the command lists keys, and has to find them in the backing store. */
export function listsBackingStore({ command, service }: Call): boolean {
  return command.runStored !== undefined && service.backing !== undefined && service.knowsAll();
}

/** Returns the wait for an index. `mayWait` bounds how often a command waits for one. */
export function forIndex(pending: IndexPending): Wait {
  return (call, resume) => {
    const { connection } = call.client;
    call.indexWaits += 1;
    connection.defer();
    pending.wait((isBuilt) =>
      connection.reply((wasHeld) => {
        // Unless it resumes at once, the key may have been evicted since its doubts were resolved.
        call.isLoaded = isBuilt && !wasHeld;
        resume();
      }),
    );
  };
}

/**
 * Returns the wait for missing pages, or why the command is refused. The pages are marked as in use,
 * so one that is missed twice is nowhere, or there is no room for it.
 */
export function forPages(call: Call, missing: PageMissing): Wait | "pageMissing" | "keysDoNotFit" {
  const { client, missedPages, loader } = call;
  const { keys } = call.service;
  const { first, keyId } = missing;
  if (missedPages.includes(first)) return client.inUse?.isBroken ? "keysDoNotFit" : "pageMissing";
  if (missedPages.length >= limits.redisPageFetchesMax) return "keysDoNotFit";
  call.missedPages = [...missedPages, first];
  markInUse(call, [...call.ids, ...missing.ids]);
  const top = keys.lookUp(keyId, false);
  if (top?.isVisible) markInUse(call, pageGroupsOf(keys, top));
  return (_, resume) => {
    client.connection.defer();
    loader.resolve(missing.ids, "linked", (doubt) =>
      client.connection.reply(() => loaded(call, resume)(doubt)),
    );
  };
}

/** Returns a function that resumes the command as soon as its connection has room for a reply. */
function deferred({ client: { connection } }: Call, resume: Resume): () => void {
  connection.defer();
  return () => connection.reply(() => resume());
}

/** Returns a function that resumes the command with the records that it has waited for. */
function loaded(call: Call, resume: Resume): Resume {
  return (failure) => {
    call.isLoaded = true;
    resume(failure);
  };
}

function hasDoubt({ ids, loader }: Call): boolean {
  return ids.some(loader.hasDoubt);
}

function needOf(call: Call, isLeased: boolean): Need {
  if (!call.command.isWholeSave?.(call, isLeased)) return "read";
  return isLeased ? "lock" : "save";
}

const forRecords: Wait = (call, resume) => {
  const { client, ids, loader } = call;
  resolveThenRun(loader, client.connection, ids, needOf(call, false), loaded(call, resume));
};

const forFlushes: Wait = (call, resume) =>
  resolveThenRun(call.loader, call.client.connection, [flushesId], "read", loaded(call, resume));

/** Returns the records that show whether a request that has reconnected still has its session lock. */
function lockRecordsOf({ client, command, keys, keyspace, sessions }: Call): string[] | undefined {
  const key = keys[0];
  if (key === undefined || command.isWholeSave === undefined) return undefined;
  return sessions.lostLocks.idsToCheck(client, keyspace, key);
}

/** A save asks once, as its first wait, and goes on even if that fails: most such saves had no lock. */
function mayHaveLostLock(call: Call): boolean {
  return call.startMs === undefined && lockRecordsOf(call)?.some(call.loader.hasDoubt) === true;
}

const forLockRecords: Wait = (call, resume) => {
  const ids = [...call.ids, ...(lockRecordsOf(call) ?? [])];
  call.loader.resolve(ids, "save", deferred(call, resume));
};

/**
 * A changed record stays on the heap until it is sent. Waiting for peers does not slow down a
 * pipeline, the pieces of a long command, or any client of a lone node.
 */
function outrunsSending(call: Call): boolean {
  const { command, ids, keyspace, sendWaits } = call;
  if (command.access === "read" || ids.length === 0) return false;
  return !fitsOneStep(keyspace.keys.unsent(), call) && sendWaits < limits.redisSendWaitsMax;
}

const forSending: Wait = (call, resume) => {
  const done = deferred(call, resume);
  call.sendWaits += 1;
  if (!call.service.replicate(ackOfNone, done)) done();
};

/** Any command on a large session may have a large reply, or make a peer send the session. */
function needsLargeTurn({ ids, client, service }: Call): boolean {
  return !client.hasLargeTurn && ids.some(service.keys.isLarge);
}

const forLargeTurn: Wait = (call, resume) => {
  call.client.hasLargeTurn = true;
  call.client.connection.large.awaitReplyTurn(deferred(call, resume));
};

/** Gives the command its client's lease, if that covers it; see shared-lease.ts. */
function joinsSharedLease(call: Call): boolean {
  const shared = call.client.sharedLease;
  if (shared === undefined || !covers(shared, call) || hasDoubt(call)) return false;
  call.lease = shared;
  return true;
}
