import type { Ack } from "../../../core/commands/commands.ts";
import { ackOfAll } from "../../../core/consistency/write-barrier.ts";
import { type Doubt, doubts, type Need } from "../../../core/reads/doubts.ts";
import { refusalOf, resolveThenRun } from "../../resolve-then-run.ts";
import { runAtomically } from "../../run-atomically.ts";
import type { BackingService, Lease, SessionService } from "../../service.ts";
import type { StartHold } from "../../start-hold.ts";
import { Waits } from "../../waits.ts";
import { IndexPending, KeyTooLarge } from "../collections/indexes.ts";
import { PageMissing, pageGroupsOf } from "../collections/pages.ts";
import type { Databases } from "../keyspace/databases.ts";
import { flushesId, idOf } from "../keyspace/key-ids.ts";
import { ScanCursors } from "../keyspace/scan-cursors.ts";
import { limits } from "../limits.ts";
import { scriptCache } from "../lua/script-cache.ts";
import type { Channels } from "../pubsub/channels.ts";
import type { Activity } from "../reporting/activity.ts";
import type { Arguments } from "../resp/arguments.ts";
import type { ReplyWriter } from "../resp/reply-writer.ts";
import type { ClientState, SharedLease, Transaction } from "../server/client-state.ts";
import { conditionOf } from "./claims.ts";
import {
  type Call,
  type Command,
  type Finish,
  fitsOneStep,
  hasEffect,
  isConditional,
  isWrite,
  keysOf,
  markInUse,
  type Piece,
  type Runner,
  refuseCount,
  type ScriptGuard,
  sizeOf,
  writtenItems,
} from "./command.ts";
import { piecesOf, runPieces } from "./command-pieces.ts";
import { findCommand } from "./command-table.ts";
import { LeaseNeeded } from "./lease-needed.ts";
import { deletedOwnLock, isAnsweredAtOnce, LockReleases } from "./lock-releases.ts";
import { RecordLoader } from "./record-loader.ts";
import type { Refusal } from "./refusals.ts";
import { covers, type LeasePlan, planLease } from "./shared-lease.ts";
import { hasQueuedWrite, lostIds, prepareScript, queuedOf } from "./whole.ts";

/** An error repeats at most this much of an unknown command. */
const shownBytesMax = 128;
/** A wait for no peer ends when all writes so far have been sent. */
const ackOfNone: Ack = { ...ackOfAll, peers: 0 };
const noPages: readonly string[] = [];

/** A command throws one of these before its first write, and then runs again or is refused. */
type Obstacle = PageMissing | IndexPending | LeaseNeeded | KeyTooLarge;
/** The reason for a wait. A function is a wait of the command's own, which ends with its reply. */
type Reason = "doubt" | "lease" | PageMissing | IndexPending | ((finish: Finish) => void);
type Failure = Doubt | "no_lease";
/** Errors after which a command is not retried. */
const limitRefusals = ["pageMissing", "keysDoNotFit", "keyTooLarge", "itemsTooMany"] as const;
type Limit = (typeof limitRefusals)[number];

/**
 * Checks commands and runs them, or queues them for a transaction. A command never waits by itself:
 * it throws an obstacle, and `#retry` decides whether it gets another try.
 */
export class CommandRunner implements Runner {
  readonly find: Runner["find"] = findCommand;
  readonly #service: SessionService;
  readonly #loader: RecordLoader;
  readonly #leasing: Pick<SessionService, "lease" | "resolve">;
  readonly #releases: LockReleases;
  readonly #isLocal: boolean;
  readonly #reply: ReplyWriter;
  readonly #databases: Databases;
  readonly #cursors = new ScanCursors();
  readonly #scripts = scriptCache();
  readonly #channels: Channels;
  readonly #waits: Waits;
  readonly #hold: StartHold | undefined;
  readonly #activity: Activity;
  /** Whether the backlog has taken a write of the running transaction or script. */
  #isAdmitted = false;

  constructor(
    options: {
      service: SessionService;
      isLocal?: boolean;
      waits?: Waits;
      hold?: StartHold | undefined;
    },
    reply: ReplyWriter,
    channels: Channels,
    databases: Databases,
    activity: Activity,
  ) {
    const { service, isLocal = false, waits = new Waits() } = options;
    this.#service = service;
    this.#loader = new RecordLoader(service, databases.flushes);
    this.#leasing = { lease: service.lease, resolve: this.#loader.resolve };
    this.#releases = new LockReleases(databases.reads.rules);
    this.#isLocal = isLocal;
    this.#reply = reply;
    this.#databases = databases;
    this.#channels = channels;
    this.#waits = waits;
    this.#hold = options.hold;
    this.#activity = activity;
  }

  /** Several commands come next. */
  beginBatch(): void {
    this.#loader.checkFlushes();
    this.#service.beginBatch();
  }

  /** Runs a command and writes its reply. If peers are asked first, the client is blocked. */
  run(args: Arguments, client: ClientState): void {
    const command = findCommand(args);
    const { transaction } = client;
    if (command === undefined || !hasArity(command, args.count)) {
      if (command?.name === "exec") this.#abortExec(client);
      else this.#refuseUnknown(args, command);
      if (transaction !== undefined) transaction.isBroken = true;
      return;
    }
    const isSubscriber = client.channels.size + client.patterns.size > 0 && !client.isResp3;
    if (isSubscriber && command.isForSubscribers !== true) {
      this.#reply.refuse("subscriberOnly");
      return;
    }
    if (client.caching === "asked" && this.#refusesCached(command, client)) return;
    command.prepare?.(args);
    if (transaction !== undefined && command.isNotQueued !== true) {
      this.#queue(transaction, command, args, client);
      return;
    }
    if (transaction === undefined) client.stepItems = 0;
    const pieces = piecesOf(command, args, this.#databases.get(client.database));
    if (pieces !== undefined) {
      client.slices = runPieces({ client, reply: this.#reply, runner: this }, pieces);
      return;
    }
    const call = this.#call(command, args, client, false);
    if (this.#isHeld(call)) return;
    const key = call.keys[0];
    if (key !== undefined) client.recentKeys.note(key, isWrite(command), client.connection.heardMs);
    const lock = client.takenLock;
    if (lock !== undefined) {
      if (key !== undefined && key === lock.sessionKey) this.#databases.locks.sessionUsed(lock);
      if (deletedOwnLock(call)) this.#databases.locks.releaseSent(lock);
    }
    if (key !== undefined && command.isWholeSave !== undefined && this.#checksLock(call, key))
      return;
    const { runStored } = command;
    const { backing } = this.#service;
    if (runStored === undefined || backing === undefined || !this.#service.knowsAll()) {
      this.#dispatch(call);
    } else {
      const list = () => this.suspend(call, (finish) => runStored(call, backing, finish));
      this.suspend(call, "doubt", list, [flushesId]);
    }
  }

  /**
   * Fetches what shows whether a request that has reconnected still has its lock; see lost-locks.ts.
   * The save goes on even if that fails, since most such saves had no lock.
   */
  #checksLock(call: Call, key: string): boolean {
    const ids = this.#databases.lostLocks.idsToCheck(call.client, call.keyspace, key);
    if (!ids?.some(this.#loader.hasDoubt)) return false;
    this.suspend(call, (finish) =>
      this.#loader.resolve([...call.ids, ...ids], "save", () => finish(() => this.#dispatch(call))),
    );
    return true;
  }

  /** Refuses what a client would cache, since nothing would tell it of a logout. */
  #refusesCached({ name, isNotQueued }: Command, client: ClientState): boolean {
    const { transaction } = client;
    const isLast =
      transaction === undefined ? name !== "multi" : name === "exec" || name === "discard";
    if (isLast) client.caching = "optIn";
    if (isNotQueued === true) return false;
    if (transaction !== undefined) transaction.isBroken = true;
    this.#reply.refuse("clientCaching");
    return true;
  }

  /** No peer can answer a command about all keys, so at the start it waits until the node is ready. */
  #isHeld(call: Call): boolean {
    const hold = this.#hold;
    if (!hold?.isOn) return false;
    const { command, args, client } = call;
    const queued = command.name === "exec" ? (client.transaction?.queue ?? []) : [];
    if (!command.isAboutAll && !queued.some((each) => findCommand(each)?.isAboutAll)) return false;
    this.suspend(call, (finish) => hold.later(() => finish(() => this.run(args, client))));
    return true;
  }

  /** Pieces take no lease for their count: the whole is not atomic, and would hold up other keys. */
  runPiece(
    { command, args }: Piece,
    client: ClientState,
    reply: ReplyWriter,
    isQueued: boolean,
  ): void {
    const call = { ...this.#call(command, args, client, isQueued, reply), mayClaim: true };
    if (isQueued) this.#runAtOnce(call);
    else this.#dispatch(call);
  }

  runQueued(args: Arguments, client: ClientState): void {
    const command = findCommand(args);
    // Nobody will see the result of a read once the reply is too long.
    if (command === undefined || (command.access === "read" && this.#reply.isOver)) return;
    this.#runAtOnce(this.#call(command, args, client, true));
  }

  refusalOfQueued(exec: Call): Refusal | undefined {
    const { backing } = this.#service;
    const isAboutAll = (command: Command) => command.isAboutAll === true;
    if (!this.#service.knowsAll() && hasQueuedWrite(exec, isAboutAll)) return "stillJoining";
    if (!backing?.refuses(false)) return undefined;
    const isRefused = ({ access }: Command) => backing.refuses(access === "remove");
    return hasQueuedWrite(exec, isRefused) ? "backlogFull" : undefined;
  }

  runScripted(script: Call, args: Arguments, client: ClientState, keys: ScriptGuard): void {
    const command = findCommand(args);
    if (command === undefined || !hasArity(command, args.count)) {
      this.#refuseUnknown(args, command);
      return;
    }
    const { scripted } = this.#databases.get(client.database);
    const call = keys.vet(this.#call(command, args, client, true, this.#reply, scripted));
    const stepItems = client.stepItems + sizeOf(call);
    if (!fitsOneStep(stepItems, scripted)) {
      this.#reply.refuse("itemsTooMany");
      return;
    }
    // Unlike other writes, those of a script are not bounded by the size of a request.
    if (isWrite(command) && scripted.keys.evictedUnsentBytes() > scripted.indexes.bytesMax) {
      this.#reply.refuse("keysDoNotFit");
      return;
    }
    const mayRestart = !keys.hasWritten;
    // A key of another database has a second id once it is gone, which is no further key.
    const isDeclared = (key: string) => keys.declares(idOf(scripted.database, key));
    const ids = call.ids.length > call.keys.length && call.keys.every(isDeclared) ? [] : call.ids;
    if (!keys.admit(ids, hasEffect(command))) {
      this.#reply.refuse("keyUndeclared");
      return;
    }
    if (mayRestart && keys.hasWritten) prepareScript(script, call);
    const obstacle = this.#runBounded(call, limits.scriptMemoryBytesMax);
    if (obstacle !== undefined && mayRestart) throw obstacle;
    if (obstacle !== undefined) this.#refuseAtOnce(call, obstacle);
    else if (isWrite(command)) client.stepItems = stepItems;
  }

  /**
   * Every wait of a command passes here. It blocks the client, starts the clock for the histograms,
   * and then resumes the command or refuses it. A doubt is about `ids`, and `proceed` follows it.
   */
  suspend(
    call: Call,
    reason: Reason,
    proceed: () => void = () => this.#start(call),
    ids: readonly string[] = call.ids,
  ): void {
    const { client } = call;
    const { connection } = client;
    client.isBlocked = true;
    call.startMs ??= performance.now();
    if (!this.#service.keys.isRoomy() || this.#service.keys.isCache)
      markInUse(call, [flushesId, ...ids]);
    client.endWait = this.#releases.waits(call);
    const resume = (failure: Failure | undefined, next = proceed): void => {
      client.isBlocked = false;
      client.endWait?.();
      client.endWait = undefined;
      if (failure === undefined) next();
      else if (!this.#releasesLock(call)) this.#refuseAfterWait(call, failure);
      this.#endRetention(client);
    };
    if (reason === "doubt") {
      resolveThenRun(this.#loader, connection, ids, needOf(call, false), resume);
    } else if (reason === "lease") {
      const plan = planLease(call);
      const run = (lease: Lease | Failure): void => {
        if (typeof lease === "string") resume(lease);
        else resume(undefined, () => this.#runWithNewLease(call, lease, plan));
      };
      runAtomically(this.#leasing, connection, ids, run, plan.scopes, needOf(call, true));
    } else {
      connection.defer();
      if (reason instanceof PageMissing) {
        this.#loader.resolve(reason.ids, "linked", (doubt) =>
          connection.reply(() => resume(doubt)),
        );
      } else if (reason instanceof IndexPending) {
        // Unless it resumes at once, the key may have been evicted since its doubts were resolved.
        const recheck = () => this.#dispatch(call);
        reason.wait((isBuilt) =>
          connection.reply((wasHeld) => resume(undefined, isBuilt && !wasHeld ? proceed : recheck)),
        );
      } else reason((write) => connection.reply(() => resume(undefined, write)));
    }
  }

  #dispatch(call: Call): void {
    if (!fitsOneStep(sizeOf(call), call.keyspace)) this.#refuseAfterWait(call, "itemsTooMany");
    else if (this.#outrunsSending(call)) this.#awaitSending(call);
    else if (this.#needsLargeTurn(call)) this.#awaitLargeTurn(call);
    else if (!this.#releasesDespiteDoubt(call)) this.#startOrAsk(call);
    this.#endRetention(call.client);
  }

  #startOrAsk(call: Call): void {
    if (!this.#needsLease(call) && this.#hasDoubt(call)) this.suspend(call, "doubt");
    else this.#start(call);
  }

  #releasesDespiteDoubt(call: Call): boolean {
    return this.#releases.mayGoAhead(call) && this.#hasDoubt(call) && this.#releasesLock(call);
  }

  #releasesLock(call: Call): boolean {
    const saves = this.#service.saves();
    if (!this.#releases.release(call)) return false;
    this.#noteWrites(call.client, saves);
    this.#saved(call);
    return true;
  }

  /**
   * A changed record stays on the heap until it is sent. Waiting for peers does not slow down a
   * pipeline, the pieces of a long command, or any client of a lone node.
   */
  #outrunsSending({ command, ids, keyspace, sendWaits }: Call): boolean {
    if (command.access === "read" || ids.length === 0) return false;
    return !fitsOneStep(keyspace.keys.unsent(), keyspace) && sendWaits < limits.redisSendWaitsMax;
  }

  #awaitSending(call: Call): void {
    call.sendWaits += 1;
    this.suspend(call, (finish) => {
      const retry = () => finish(() => this.#dispatch(call));
      if (!this.#service.replicate(ackOfNone, retry)) retry();
    });
  }

  /** Any command on a large session may have a large reply, or make a peer send the session. */
  #needsLargeTurn({ ids, client }: Call): boolean {
    return !client.hasLargeTurn && ids.some(this.#service.keys.isLarge);
  }

  #awaitLargeTurn(call: Call): void {
    const { client } = call;
    client.hasLargeTurn = true;
    this.suspend(call, (finish) =>
      client.connection.large.awaitReplyTurn(() => finish(() => this.#dispatch(call))),
    );
  }

  #endRetention(client: ClientState): void {
    if (client.inUse === undefined || client.isBlocked) return;
    client.inUse.release();
    client.inUse = undefined;
  }

  #hasDoubt({ ids }: Call): boolean {
    return ids.some(this.#loader.hasDoubt);
  }

  #needsLease(call: Call): boolean {
    const { command, args, ids } = call;
    if (this.#isLocal || ids.length === 0) return false;
    if (call.restarts > 0) return true;
    if (!isConditional(command, args)) return false;
    const { skipsLease } = command;
    return skipsLease === undefined || this.#hasDoubt(call) || !skipsLease(call);
  }

  #start(call: Call): void {
    // The session may have arrived while the command waited for it.
    if (call.startMs !== undefined && this.#needsLargeTurn(call)) {
      this.#awaitLargeTurn(call);
      return;
    }
    if (this.#needsLease(call)) {
      const shared = call.client.sharedLease;
      if (shared && covers(shared, call) && !this.#hasDoubt(call)) this.#runLeased(call, shared);
      else this.suspend(call, "lease");
      return;
    }
    const saves = this.#service.saves();
    const obstacle = this.#runOutermost(call);
    if (obstacle !== undefined) this.#retry(call, obstacle);
    else if (this.#noteWrites(call.client, saves)) this.#saved(call);
    else if (call.ids.length > 0) this.#waits.reads.end(call.startMs);
  }

  #saved(call: Call): void {
    const { client, startMs } = call;
    const { saves } = this.#waits;
    if (this.#isLocal) saves.end(startMs);
    else if (isAnsweredAtOnce(call)) {
      // Without receipts, a lost release would be noticed only at the next heartbeat.
      this.#service.replicate(ackOfAll, () => {});
      saves.end(startMs);
    } else
      this.#service.replicate(ackOfAll, saves.endBefore(client.connection.holdReplies(), startMs));
  }

  /** Returns whether the client has saved since the count was `saves`, and notes that for WAIT. */
  #noteWrites(client: ClientState, saves: number): boolean {
    if (this.#service.saves() === saves) return false;
    const mark = this.#service.mark();
    const { since, wasAwaited } = client.writes ?? { since: mark, wasAwaited: true };
    // Peers that joined after a write are not known to hold it, so old writes must not count for ever.
    const isOld = mark.atMs > since.atMs + limits.redisWaitSpanMs;
    if (wasAwaited || isOld) client.writes = { since: mark, wasAwaited: false };
    return true;
  }

  #runWithNewLease(call: Call, lease: Lease, { scopes, followers }: LeasePlan): void {
    const { client } = call;
    const shared = { lease, scopes, users: 0 };
    this.#runLeased(call, shared);
    if (shared.users === 0) lease.release(() => {});
    else if (followers === 0) this.#release(call, shared, client.connection.holdReplies());
    else {
      const send = client.connection.holdReplies();
      client.sharedLease = shared;
      client.connection.runAhead(followers);
      process.nextTick(() => this.#release(call, shared, send));
    }
  }

  #runLeased(call: Call, shared: SharedLease): void {
    call.mayClaim = true;
    const saves = this.#service.saves();
    const obstacle = this.#service.conditionally(conditionOf(call), () => this.#runOutermost(call));
    this.#noteWrites(call.client, saves);
    if (obstacle === undefined) shared.users += 1;
    else this.#retry(call, obstacle);
  }

  /** Clients of Redis take an error for "not done", and a lost connection for "perhaps". */
  #release({ client, startMs }: Call, shared: SharedLease, send: () => void): void {
    if (client.sharedLease === shared) client.sharedLease = undefined;
    shared.lease.release((isCertain) => {
      for (let count = 0; count < shared.users; count++) this.#waits.leases.end(startMs);
      if (isCertain) send();
      else client.connection.drop("outcome uncertain");
    });
  }

  /**
   * Each kind of wait has a bound: `mayWait` for indexes, and `redisPageFetchesMax` for pages. Only a
   * script asks for a lease twice, as often as `ScriptKeys` lets it.
   */
  #retry(call: Call, obstacle: Obstacle): void {
    const { ids, restarts } = call;
    if (obstacle instanceof LeaseNeeded) {
      this.#dispatch({ ...call, ids: [...ids, ...obstacle.ids], restarts: restarts + 1 });
    } else if (obstacle instanceof IndexPending) {
      call.indexWaits += 1;
      this.suspend(call, obstacle);
    } else if (obstacle instanceof PageMissing) this.#fetchPages(call, obstacle);
    else this.#refuseAfterWait(call, "keyTooLarge");
  }

  /** Pages are marked as in use, so one that is missed twice is nowhere, or there is no room for it. */
  #fetchPages(call: Call, obstacle: PageMissing): void {
    const { client, missedPages } = call;
    const { keys } = this.#service;
    const { first, keyId } = obstacle;
    if (missedPages.includes(first) || missedPages.length >= limits.redisPageFetchesMax) {
      const isLost = missedPages.includes(first) && !client.inUse?.isBroken;
      this.#refuseAfterWait(call, isLost ? "pageMissing" : "keysDoNotFit");
      return;
    }
    call.missedPages = [...missedPages, first];
    markInUse(call, [...call.ids, ...obstacle.ids]);
    const top = keys.lookUp(keyId, false);
    if (top?.isVisible) markInUse(call, pageGroupsOf(keys, top));
    this.suspend(call, obstacle);
  }

  #endRefusedWait(call: Call): void {
    if (call.ids.length === 0) return;
    const { reads, saves, leases } = this.#waits;
    (this.#needsLease(call) ? leases : isWrite(call.command) ? saves : reads).end(call.startMs);
  }

  #refuseAfterWait(call: Call, failure: Failure | Limit): void {
    const { command, client, reply } = call;
    this.#endRefusedWait(call);
    // Whatever became of EXEC, its client believes that the transaction has ended.
    client.transaction = undefined;
    if (command.name === "exec") client.watched.clear();
    if (isLimit(failure)) {
      reply.refuse(failure);
      return;
    }
    if (failure === "cache_stale" && client.inUse?.isBroken) {
      reply.refuse("keysDoNotFit");
      return;
    }
    if (failure === "no_lease") {
      reply.refuse(this.#service.knowsAll() ? "leaseMissing" : "stillJoining");
      return;
    }
    const refusal = refusalOf(failure);
    const start = refusal === "stillJoining" ? "LOADING" : "TRYAGAIN nothing was done:";
    reply.refuse(refusal, `${start} ${doubts[failure]}`);
  }

  #call(
    command: Command,
    args: Arguments,
    client: ClientState,
    isQueued: boolean,
    reply = this.#reply,
    keyspace = this.#databases.get(client.database),
  ): Call {
    const keys = keysOf(command, args);
    return {
      command,
      args,
      keys,
      ids: command.name === "exec" ? this.#idsOfTransaction(client) : keyspace.idsOf(keys),
      client,
      reply,
      keyspace,
      databases: this.#databases,
      service: this.#service,
      loader: this.#loader,
      runner: this,
      cursors: this.#cursors,
      scripts: this.#scripts,
      channels: this.#channels,
      events: this.#databases.events,
      activity: this.#activity,
      isQueued,
      mayClaim: isQueued || this.#isLocal,
      restarts: 0,
      missedPages: noPages,
      indexWaits: 0,
      sendWaits: 0,
      startMs: undefined,
    };
  }

  #runOutermost(call: Call): Obstacle | undefined {
    this.#isAdmitted = false;
    if (call.ids.length > 1 && this.#service.keys.isCache)
      markInUse(call, [flushesId, ...call.ids]);
    // The command is still in memory, and both together must not get the client dropped.
    return this.#runBounded(call, limits.redisReplyBytesMax - call.args.bytes);
  }

  /** A command whose reply is too long runs to its end all the same, so that its writes are whole. */
  #runBounded(call: Call, bytesMax: number): Obstacle | undefined {
    const { command, reply } = call;
    const { position, positionMax } = reply;
    let obstacle: Obstacle | undefined;
    let isOver: boolean;
    reply.positionMax = position + bytesMax;
    try {
      obstacle = this.#run(call);
    } finally {
      isOver = reply.isOver;
      reply.positionMax = positionMax;
    }
    if (obstacle !== undefined || isOver) reply.truncate(position);
    if (obstacle !== undefined || !isOver) return obstacle;
    const start = command.access === "read" ? "ERR the" : "ERR the command was run, but its";
    reply.command = call.args;
    reply.refuse(
      "replyTooLarge",
      `${start} reply exceeds the limit of ${bytesMax} bytes; read less at once`,
    );
    return undefined;
  }

  /** Whether the backlog has room. After one write of a transaction or script it takes the rest. */
  #admits(backing: BackingService, command: Command): boolean {
    if (!isWrite(command)) return true;
    this.#isAdmitted ||= !backing.refuses(command.access === "remove");
    return this.#isAdmitted;
  }

  #run(call: Call): Obstacle | undefined {
    const { command, reply } = call;
    const { backing } = this.#service;
    const calls = this.#activity.callsOf(command.name);
    const startMs = calls.begin();
    // A DEL in a transaction or a script is first seen here.
    const lock = deletedOwnLock(call);
    if (lock !== undefined) this.#databases.locks.releaseSent(lock);
    try {
      if (command.isAboutAll && !this.#service.knowsAll()) reply.refuse("stillJoining");
      else if (backing && !this.#admits(backing, command)) reply.refuse("backlogFull");
      else if (backing && command.runStored !== undefined) {
        reply.refuse(
          "notSupported",
          "ERR with a backing store, this command is not allowed in MULTI or a script",
        );
      } else if (call.isQueued && lostIds(call).length > 0) reply.refuse("keysDoNotFit");
      else command.run(call);
      calls.end(startMs);
      return undefined;
    } catch (error) {
      if (isObstacle(error)) return error;
      throw error;
    }
  }

  #runAtOnce(call: Call): void {
    const { position } = call.reply;
    const obstacle = this.#run(call);
    if (obstacle === undefined) return;
    call.reply.truncate(position);
    this.#refuseAtOnce(call, obstacle);
  }

  /** It is too late to wait for the page, but the next try finds it. */
  #refuseAtOnce({ client, reply }: Call, obstacle: Obstacle): void {
    if (obstacle instanceof PageMissing) this.#loader.resolve(obstacle.ids, "linked", () => {});
    if (obstacle instanceof KeyTooLarge) reply.refuse("keyTooLarge");
    else reply.refuse(client.inUse?.isBroken ? "keysDoNotFit" : "keyUndeclared");
  }

  #idsOfTransaction(client: ClientState): string[] {
    if (client.transaction === undefined) return [];
    const ids = new Set(
      [...client.watched.values()].flatMap(({ keyspace, key }) => keyspace.idsOf([key])),
    );
    for (const queued of queuedOf({ client, databases: this.#databases, runner: this })) {
      for (const id of queued.ids) ids.add(id);
    }
    return [...ids];
  }

  #queue(transaction: Transaction, command: Command, args: Arguments, client: ClientState): void {
    client.stepItems += writtenItems(command, args);
    const hasTooMany = !fitsOneStep(client.stepItems, this.#databases.get(client.database));
    const bytes = transaction.bytes + args.bytes + limits.redisQueuedCommandBytes;
    if (hasTooMany || bytes > limits.redisQueueBytesMax) {
      transaction.isBroken = true;
      this.#reply.refuse(hasTooMany ? "itemsTooMany" : "queueTooLong");
      return;
    }
    transaction.bytes = bytes;
    transaction.queue.push(args.copy());
    this.#reply.status("QUEUED");
  }

  /** As in Redis, an EXEC with arguments ends the transaction, or later commands would be queued. */
  #abortExec(client: ClientState): void {
    client.transaction = undefined;
    client.watched.clear();
    this.#reply.refuse(
      "wrongArguments",
      "EXECABORT Transaction discarded because of: wrong number of arguments for 'exec' command",
    );
  }

  #refuseUnknown(args: Arguments, command: Command | undefined): void {
    if (command !== undefined) {
      refuseCount({ args, reply: this.#reply });
      return;
    }
    let shown = "";
    for (let index = 1; index < args.count && shown.length < shownBytesMax; index++) {
      shown += `'${args.raw(index).slice(0, shownBytesMax - shown.length)}' `;
    }
    const name = args.raw(0).slice(0, shownBytesMax);
    const text = `ERR unknown command '${name}', with args beginning with: ${shown}`;
    this.#reply.refuse("unknownCommand", text);
  }
}

function needOf(call: Call, isLeased: boolean): Need {
  if (!call.command.isWholeSave?.(call, isLeased)) return "read";
  return isLeased ? "lock" : "save";
}

function isLimit(failure: Failure | Limit): failure is Limit {
  return limitRefusals.includes(failure as Limit);
}

function isObstacle(thrown: unknown): thrown is Obstacle {
  return [LeaseNeeded, PageMissing, IndexPending, KeyTooLarge].some(
    (kind) => thrown instanceof kind,
  );
}

function hasArity({ arity }: Command, count: number): boolean {
  return arity < 0 ? count >= -arity : count === arity;
}
