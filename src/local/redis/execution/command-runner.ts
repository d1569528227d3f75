import type { Condition } from "../../../core/commands/writer.ts";
import type { StartHold } from "../../start-hold.ts";
import { Waits } from "../../waits.ts";
import { prepareScript, queuedOf } from "../call/atomic-steps.ts";
import type { ClientState, SharedLease } from "../call/client-state.ts";
import {
  type Call,
  type Command,
  type Finish,
  fitsOneStep,
  hasEffect,
  isWrite,
  keysOf,
  markInUse,
  type Piece,
  type Runner,
  type ScriptGuard,
  type ServerParts,
  sizeOf,
} from "../call/command.ts";
import { piecesOf, runPieces } from "../call/command-pieces.ts";
import { LeaseNeeded } from "../call/lease-needed.ts";
import { IndexPending } from "../collections/indexes.ts";
import { findCommand } from "../commands/command-table.ts";
import { flushesId, idOf } from "../keyspace/key-ids.ts";
import { PageMissing } from "../keyspace/pages.ts";
import { limits } from "../limits.ts";
import type { Arguments } from "../resp/arguments.ts";
import type { Refusal } from "../resp/refusals.ts";
import type { ReplyWriter } from "../resp/reply-writer.ts";
import { advance } from "../sessions/lock-state.ts";
import { Admission } from "./admission.ts";
import {
  CallWaits,
  type Failure,
  forIndex,
  forPages,
  listsBackingStore,
  type Resume,
  type Wait,
} from "./call-waits.ts";
import { Completion, type Limit } from "./completion.ts";
import { Executor, type Obstacle, refuseAtOnce } from "./executor.ts";
import { deletedOwnLock, LockReleases } from "./lock-releases.ts";

export interface RunnerOptions {
  readonly isLocal?: boolean;
  /** By default the runner has histograms of its own. */
  readonly waits?: Waits;
  readonly hold?: StartHold | undefined;
}

/** Where a command comes from. Only a client's own command can wait. */
type Origin = "client" | "transaction" | "script";

const noPages: readonly string[] = [];

/**
 * Takes each command from its arrival to its reply. A command never waits by itself: `#advance` finds
 * what it has to wait for, and every wait ends by calling `#advance` again.
 */
export class CommandRunner implements Runner {
  readonly find: Runner["find"] = findCommand;
  readonly #parts: ServerParts;
  readonly #reply: ReplyWriter;
  readonly #isLocal: boolean;
  readonly #admission: Admission;
  readonly #waits: CallWaits;
  readonly #executor = new Executor();
  readonly #completion: Completion;
  readonly #releases: LockReleases;

  constructor(parts: ServerParts, reply: ReplyWriter, options: RunnerOptions) {
    const { isLocal = false, waits = new Waits(), hold } = options;
    this.#parts = parts;
    this.#reply = reply;
    this.#isLocal = isLocal;
    this.#admission = new Admission(parts, reply);
    this.#waits = new CallWaits(parts, hold, isLocal);
    this.#completion = new Completion(parts.service, waits, isLocal);
    this.#releases = new LockReleases(parts.sessions.rules);
  }

  /** The commands that have arrived together come next. They share one reading of the clock. */
  beginBatch(): void {
    this.#parts.loader.checkFlushes();
    this.#parts.service.beginBatch();
  }

  /** Runs a command and writes its reply. If the command has to wait, its client is blocked meanwhile. */
  run(args: Arguments, client: ClientState): void {
    const command = this.#admission.admit(args, client);
    if (command === undefined) return;
    const pieces = piecesOf(command, args, this.#parts.databases.get(client.database));
    if (pieces !== undefined) {
      client.slices = runPieces({ client, reply: this.#reply, runner: this }, pieces);
      return;
    }
    const call = this.#call(command, args, client, "client");
    noteArrival(call);
    this.#advance(call);
  }

  /** Pieces take no lease for their count: the whole is not atomic, and would hold up other keys. */
  runPiece(
    { command, args }: Piece,
    client: ClientState,
    reply: ReplyWriter,
    isQueued: boolean,
  ): void {
    const call = this.#call(command, args, client, isQueued ? "transaction" : "client", reply);
    call.mayClaim = true;
    if (isQueued) this.#executor.runAtOnce(call);
    else this.#advance(call);
  }

  runQueued(args: Arguments, client: ClientState): void {
    const command = findCommand(args);
    // Nobody will see the result of a read once the reply is too long.
    if (command === undefined || (command.access === "read" && this.#reply.isOver)) return;
    this.#executor.runAtOnce(this.#call(command, args, client, "transaction"));
  }

  runScripted(script: Call, args: Arguments, client: ClientState, keys: ScriptGuard): void {
    const command = this.#admission.admitScripted(args);
    if (command === undefined) return;
    const call = keys.vet(this.#call(command, args, client, "script"));
    const stepItems = client.stepItems + sizeOf(call);
    const mayRestart = !keys.hasWritten;
    const refusal = refusalOfScripted(call, stepItems, keys);
    if (refusal !== undefined) {
      call.reply.refuse(refusal);
      return;
    }
    if (mayRestart && keys.hasWritten) prepareScript(script, call);
    const obstacle = this.#executor.runBounded(call, limits.scriptMemoryBytesMax);
    if (obstacle !== undefined && mayRestart) throw obstacle;
    if (obstacle !== undefined) refuseAtOnce(call, obstacle);
    else if (isWrite(command)) client.stepItems = stepItems;
  }

  suspend(call: Call, wait: (finish: Finish) => void): void {
    const { client } = call;
    this.#block(call);
    client.connection.defer();
    wait((write) =>
      client.connection.reply(() => {
        unblock(client);
        write();
        releaseRecords(client);
      }),
    );
  }

  /** Takes a command one step further: to its next wait, or to its reply. */
  #advance(call: Call): void {
    const fits = fitsOneStep(sizeOf(call), call);
    const next = fits ? (this.#waits.first(call) ?? this.#attempt(call)) : "itemsTooMany";
    if (next === "restart") this.#advance(call);
    else if (typeof next === "string") this.#refuse(call, next);
    else if (next !== undefined && !this.#releasesAhead(call, next)) this.#wait(call, next);
    releaseRecords(call.client);
  }

  #wait(call: Call, wait: Wait): void {
    const hasStalled = call.client.connection.watchForStall();
    const resume: Resume = (failure) => {
      unblock(call.client);
      // A write gets the time of this check as its stamp, so a stall after it cannot make it the latest.
      call.service.beginBatch();
      // What peers have answered before a stall is outdated.
      if (hasStalled()) call.isLoaded = false;
      if (failure === undefined) return this.#advance(call);
      if (!this.#releasesLock(call)) this.#refuse(call, failure);
      releaseRecords(call.client);
    };
    this.#block(call);
    call.isLoaded = false;
    wait(call, resume);
  }

  /** Makes the client's later commands wait, and starts the clock for the histograms. */
  #block(call: Call): void {
    const { client, ids, service } = call;
    client.isBlocked = true;
    call.startMs ??= performance.now();
    if (!service.keys.isRoomy() || service.keys.isCache) markInUse(call, [flushesId, ...ids]);
    client.endWait = this.#releases.waits(call);
  }

  /** Runs the command. If it meets an obstacle, this returns what comes next. */
  #attempt(call: Call): Wait | Limit | "restart" | undefined {
    const { command, lease, service } = call;
    if (service.backing !== undefined && listsBackingStore(call)) {
      const { backing } = service;
      return void this.suspend(call, (finish) => command.runStored?.(call, backing, finish));
    }
    const obstacle = lease === undefined ? this.#runPlain(call) : this.#runLeased(call, lease);
    if (obstacle === undefined) return undefined;
    if (obstacle instanceof IndexPending) return forIndex(obstacle);
    if (obstacle instanceof PageMissing) return forPages(call, obstacle);
    if (!(obstacle instanceof LeaseNeeded)) return "keyTooLarge";
    // Only a script asks for a lease twice, as often as `ScriptKeys` lets it.
    if (obstacle.ids.length > 0) call.ids = [...call.ids, ...obstacle.ids];
    call.restarts += 1;
    call.isLoaded = false;
    return "restart";
  }

  #runPlain(call: Call): Obstacle | undefined {
    const saves = call.service.saves();
    const obstacle = this.#executor.run(call);
    if (obstacle === undefined) this.#completion.ran(call, saves);
    return obstacle;
  }

  #runLeased(call: Call, shared: SharedLease): Obstacle | undefined {
    const { client, service } = call;
    const isOwn = shared !== client.sharedLease;
    call.lease = undefined;
    call.mayClaim = true;
    const saves = service.saves();
    const obstacle = service.conditionally(conditionOf(call), () => this.#executor.run(call));
    this.#completion.noteWrites(client, saves);
    if (obstacle === undefined) shared.users += 1;
    if (isOwn) this.#completion.leased(call, shared);
    return obstacle;
  }

  /** The release of a session lock does not wait for peers; see `LockReleases`. */
  #releasesAhead(call: Call, wait: Wait): boolean {
    const mayGoAhead = this.#releases.mayGoAhead(call) && this.#waits.asksPeers(wait, call);
    return mayGoAhead && this.#releasesLock(call);
  }

  #releasesLock(call: Call): boolean {
    const saves = call.service.saves();
    if (!this.#releases.release(call)) return false;
    this.#completion.noteWrites(call.client, saves);
    this.#completion.saved(call);
    return true;
  }

  #refuse(call: Call, failure: Failure | Limit): void {
    this.#completion.refuse(call, failure, this.#waits.needsLease(call));
  }

  /** The parts are copied one by one, since spreading them would take longer than a `GET`. */
  #call(
    command: Command,
    args: Arguments,
    client: ClientState,
    origin: Origin,
    reply = this.#reply,
  ): Call {
    const parts = this.#parts;
    const keyspace = parts.databases.get(client.database);
    const keys = keysOf(command, args);
    const isQueued = origin !== "client";
    return {
      command,
      args,
      keys,
      ids: command.name === "exec" ? this.#idsOfTransaction(client) : keyspace.idsOf(keys),
      client,
      reply,
      keyspace,
      runner: this,
      service: parts.service,
      databases: parts.databases,
      loader: parts.loader,
      garbage: parts.garbage,
      cursors: parts.cursors,
      indexes: parts.indexes,
      channels: parts.channels,
      events: parts.events,
      sessions: parts.sessions,
      keyLimits: parts.keyLimits,
      scripts: parts.scripts,
      activity: parts.activity,
      isQueued,
      isScripted: origin === "script",
      mayClaim: isQueued || this.#isLocal,
      restarts: 0,
      isLoaded: false,
      lease: undefined,
      missedPages: noPages,
      indexWaits: 0,
      sendWaits: 0,
      startMs: undefined,
    };
  }

  #idsOfTransaction(client: ClientState): string[] {
    if (client.transaction === undefined) return [];
    const ids = new Set(
      [...client.watched.values()].flatMap(({ keyspace, key }) => keyspace.idsOf([key])),
    );
    for (const queued of queuedOf({ client, databases: this.#parts.databases, runner: this })) {
      for (const id of queued.ids) ids.add(id);
    }
    return [...ids];
  }
}

/** Notes what the command shows of its client's request, even if it then has to wait. */
function noteArrival(call: Call): void {
  const { client, command, sessions } = call;
  const key = call.keys[0];
  if (key !== undefined) client.recentKeys.note(key, isWrite(command), client.connection.heardMs);
  const lock = client.takenLock;
  if (lock === undefined) return;
  if (key !== undefined && key === lock.sessionKey) sessions.locks.sessionUsed(lock);
  if (deletedOwnLock(call)) advance(lock, "releaseSent");
}

/** `stepItems` counts the keys and items of the script so far, with those of this command. */
function refusalOfScripted(call: Call, stepItems: number, keys: ScriptGuard): Refusal | undefined {
  const { command, keyspace, indexes, service } = call;
  if (!fitsOneStep(stepItems, call)) return "itemsTooMany";
  // Unlike other writes, those of a script are not bounded by the size of a request.
  if (isWrite(command) && service.keys.evictedUnsentBytes() > indexes.bytesMax)
    return "keysDoNotFit";
  // A key of another database has a second id once it is gone, which is no further key.
  const isDeclared = (key: string) => keys.declares(idOf(keyspace.database, key));
  const ids = call.ids.length > call.keys.length && call.keys.every(isDeclared) ? [] : call.ids;
  return keys.admit(ids, hasEffect(command)) ? undefined : "keyUndeclared";
}

function unblock(client: ClientState): void {
  client.isBlocked = false;
  client.endWait?.();
  client.endWait = undefined;
}

/** Lets the records of a command be evicted again, unless it waits. */
function releaseRecords(client: ClientState): void {
  if (client.inUse === undefined || client.isBlocked) return;
  client.inUse.release();
  client.inUse = undefined;
}

/** The count of `DEL` is the same before and after a concurrent write, so that one may be deleted. */
function conditionOf({ command, keys }: Call): Condition {
  if (command.lease === "forCount" && command.access === "remove") return "existence";
  // `EXEC` names no keys, and neither need a script.
  return keys.length === 1 ? "values" : "transaction";
}
