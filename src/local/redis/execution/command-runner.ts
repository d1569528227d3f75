import { ackOfAll } from "../../../core/consistency/write-barrier.ts";
import { type Doubt, doubts } from "../../../core/reads/doubts.ts";
import { refusalOf, resolveThenRun } from "../../resolve-then-run.ts";
import { runAtomically } from "../../run-atomically.ts";
import type { Lease, SessionService } from "../../service.ts";
import { Waits } from "../../waits.ts";
import { IndexPending } from "../collections/indexes.ts";
import { fetchingPages, PageMissing } from "../collections/pages.ts";
import type { Databases } from "../keyspace/databases.ts";
import { flushesId } from "../keyspace/key-ids.ts";
import { ScanCursors } from "../keyspace/scan-cursors.ts";
import {
  isRefusedWrite,
  isWholeSave,
  loadingFlushes,
  storedListings,
  takesSessionLock,
} from "../keyspace/stored-keys.ts";
import { limits } from "../limits.ts";
import { ScriptCache } from "../lua/script-cache.ts";
import type { Channels } from "../pubsub/channels.ts";
import type { Activity } from "../reporting/activity.ts";
import type { Arguments } from "../resp/arguments.ts";
import type { ReplyWriter } from "../resp/reply-writer.ts";
import type { ClientState, SharedLease, Transaction } from "../server/client-state.ts";
import { type Call, type Command, keysOf } from "./command.ts";
import { partsOf, runParts } from "./command-parts.ts";
import { findCommand } from "./command-table.ts";
import { isConditional } from "./conditional-commands.ts";
import { LeaseNeeded } from "./lease-needed.ts";
import { covers, planLease } from "./shared-lease.ts";
import { isWrite } from "./write-commands.ts";

/** How much of an unknown command an error repeats. */
const shownBytesMax = 128;
const noPages: readonly string[] = [];

/** Why a command has done nothing, and has to run again. */
type Obstacle = PageMissing | IndexPending | LeaseNeeded;

/** Checks commands and runs them, or queues them for a transaction. */
export class CommandRunner {
  readonly #service: SessionService;
  readonly #isLocal: boolean;
  readonly #reply: ReplyWriter;
  readonly #databases: Databases;
  readonly #cursors = new ScanCursors();
  readonly #scripts = new ScriptCache();
  readonly #channels: Channels;
  readonly #waits: Waits;
  readonly #activity: Activity;

  constructor(
    {
      service,
      isLocal = false,
      waits = new Waits(),
    }: { service: SessionService; isLocal?: boolean; waits?: Waits },
    reply: ReplyWriter,
    channels: Channels,
    databases: Databases,
    activity: Activity,
  ) {
    const { backing } = service;
    const refresh = () => databases.refreshFlushes();
    this.#service = fetchingPages(backing ? loadingFlushes(service, backing, refresh) : service);
    this.#isLocal = isLocal;
    this.#reply = reply;
    this.#databases = databases;
    this.#channels = channels;
    this.#waits = waits;
    this.#activity = activity;
  }

  /** These commands come next. Looking up their keys together costs less than one by one. */
  prefetch(commands: readonly Arguments[]): void {
    this.#service.prefetch(commands);
  }

  /** Runs a command and writes its reply. If peers are asked first, the client is blocked. */
  run(args: Arguments, client: ClientState): void {
    const command = findCommand(args);
    const { transaction } = client;
    if (command === undefined || !hasArity(command, args.count)) {
      this.#refuseUnknown(args, command);
      if (transaction !== undefined) transaction.isBroken = true;
      return;
    }
    const isSubscriber = client.channels.size + client.patterns.size > 0 && !client.isResp3;
    if (isSubscriber && command.isForSubscribers !== true) {
      this.#reply.refuse("subscriberOnly");
      return;
    }
    command.prepare?.(args);
    if (transaction !== undefined && command.isNotQueued !== true) {
      this.#queue(transaction, args);
      return;
    }
    const parts = partsOf(command, args, this.#databases.get(client.database));
    if (parts !== undefined) {
      client.slices = runParts({ client, reply: this.#reply, runPart: this.#runPart }, parts);
      return;
    }
    const call = this.#call(command, args, client, false);
    if (!command.isAboutAll || !this.#listsStored(call)) this.#dispatch(call);
  }

  /** A command in parts is not atomic anyway, and their leases would hold up all other keys. */
  readonly #runPart: Call["runPart"] = ({ command, args }, client, reply) =>
    this.#dispatch({ ...this.#call(command, args, client, false, reply), mayClaim: true });

  #dispatch(call: Call, fetched = noPages): void {
    if (!this.#needsLease(call) && call.ids.some(this.#hasDoubt))
      this.#resolveThenRun(call, fetched);
    else this.#start(call, fetched);
  }

  #needsLease(call: Call): boolean {
    const { command, args, ids } = call;
    if (this.#isLocal || ids.length === 0) return false;
    if (call.restarts > 0) return true;
    if (!isConditional(command, args)) return false;
    const { onlyReads } = command;
    return onlyReads === undefined || ids.some(this.#hasDoubt) || !onlyReads(call);
  }

  #resolveThenRun(call: Call, fetched: readonly string[]): void {
    const { client, ids } = call;
    client.isBlocked = true;
    call.startMs ??= performance.now();
    const need = isWholeSave(call) ? "save" : "read";
    resolveThenRun(this.#service, client.connection, ids, need, (failure) =>
      this.#resume(call, failure, fetched),
    );
  }

  #resume(call: Call, failure: Doubt | undefined, fetched: readonly string[]): void {
    call.client.isBlocked = false;
    if (failure === undefined) this.#start(call, fetched);
    else this.#refuseLate(call, failure);
  }

  /** Runs a command that lists keys on the backing store. False: it is none, or there is none. */
  #listsStored(call: Call): boolean {
    const { backing } = this.#service;
    const list = storedListings.get(call.command.name);
    if (backing === undefined || list === undefined || !this.#service.knowsAll()) return false;
    const { client } = call;
    const { connection } = client;
    const finish = (write: () => void) =>
      connection.reply(() => {
        client.isBlocked = false;
        write();
      });
    client.isBlocked = true;
    resolveThenRun(this.#service, connection, [flushesId], "read", (failure) => {
      if (failure !== undefined) return this.#resume(call, failure, noPages);
      connection.defer();
      list(call, backing, finish);
    });
    return true;
  }

  /** `fetched`: the pages that earlier tries of the command have missed. */
  #start(call: Call, fetched: readonly string[]): void {
    if (this.#needsLease(call)) {
      this.#runAtomically(call, fetched);
      return;
    }
    const saves = this.#service.saves();
    const obstacle = this.#run(call);
    if (obstacle !== undefined) this.#runLater(call, obstacle, fetched);
    else if (this.#noteWrites(call.client, saves)) this.#saved(call);
    else if (call.ids.length > 0) this.#waits.reads.end(call.startMs);
  }

  #saved({ client, startMs }: Call): void {
    const { saves } = this.#waits;
    if (this.#isLocal) saves.end(startMs);
    else
      this.#service.replicate(ackOfAll, saves.endBefore(client.connection.holdReplies(), startMs));
  }

  /** Returns whether the client has written since the service had so many saves. WAIT needs to know. */
  #noteWrites(client: ClientState, saves: number): boolean {
    if (this.#service.saves() === saves) return false;
    const mark = this.#service.mark();
    const { since, wasAwaited } = client.writes ?? { since: mark, wasAwaited: true };
    // Peers that joined after a write are not known to hold it, so old writes must not count for ever.
    const isOld = mark.atMs > since.atMs + limits.redisWaitSpanMs;
    if (wasAwaited || isOld) client.writes = { since: mark, wasAwaited: false };
    return true;
  }

  #runAtomically(call: Call, fetched: readonly string[]): void {
    const { client } = call;
    const { connection, sharedLease } = client;
    if (sharedLease && covers(sharedLease, call) && !call.ids.some(this.#hasDoubt)) {
      this.#runLeased(call, sharedLease, fetched);
      return;
    }
    client.isBlocked = true;
    call.startMs ??= performance.now();
    const { scopes, followers } = planLease(call);
    const run = (lease: Lease | Doubt | "no_lease") => {
      client.isBlocked = false;
      if (typeof lease === "string") return this.#refuseLate(call, lease);
      const shared = { lease, scopes, users: 0 };
      this.#runLeased(call, shared, fetched);
      if (shared.users === 0) return lease.release(() => {});
      const send = connection.holdReplies();
      if (followers === 0) return this.#release(call, shared, send);
      client.sharedLease = shared;
      connection.runAhead(followers);
      process.nextTick(() => this.#release(call, shared, send));
    };
    const need = takesSessionLock(call) ? "save" : "read";
    runAtomically(this.#service, connection, call.ids, run, scopes, need);
  }

  #runLeased(call: Call, shared: SharedLease, fetched: readonly string[]): void {
    call.mayClaim = true;
    const saves = this.#service.saves();
    const obstacle = this.#service.undeferred(() => this.#run(call));
    this.#noteWrites(call.client, saves);
    if (obstacle === undefined) shared.users += 1;
    else this.#runLater(call, obstacle, fetched);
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

  #runLater(call: Call, obstacle: Obstacle, fetched: readonly string[]): void {
    if (obstacle instanceof PageMissing) this.#fetchPage(call, obstacle.id, fetched);
    else if (obstacle instanceof IndexPending) this.#awaitIndex(call, obstacle, fetched);
    else {
      const ids = [...call.ids, ...obstacle.ids];
      this.#dispatch({ ...call, ids, restarts: call.restarts + 1 }, fetched);
    }
  }

  #awaitIndex(call: Call, pending: IndexPending, fetched: readonly string[]): void {
    const { client } = call;
    client.isBlocked = true;
    call.startMs ??= performance.now();
    client.connection.defer();
    pending.wait((isBuilt) =>
      client.connection.reply((wasHeld) => {
        client.isBlocked = false;
        // Otherwise the key may have been evicted since its doubts were resolved.
        if (isBuilt && !wasHeld) this.#start(call, fetched);
        else this.#dispatch(call, fetched);
      }),
    );
  }

  #fetchPage(call: Call, id: string, fetched: readonly string[]): void {
    if (fetched.includes(id) || fetched.length >= limits.redisPageFetchesMax) {
      this.#endRefusedWait(call);
      call.reply.refuse("pageMissing");
      return;
    }
    const { connection } = call.client;
    call.client.isBlocked = true;
    call.startMs ??= performance.now();
    connection.defer();
    this.#service.resolve([id], "linked", (failure) =>
      connection.reply(() => this.#resume(call, failure, [...fetched, id])),
    );
  }

  #endRefusedWait(call: Call): void {
    if (call.ids.length === 0) return;
    const { reads, saves, leases } = this.#waits;
    (this.#needsLease(call) ? leases : isWrite(call.command) ? saves : reads).end(call.startMs);
  }

  #refuseLate(call: Call, failure: Doubt | "no_lease"): void {
    const { command, client, reply } = call;
    this.#endRefusedWait(call);
    // Whatever became of EXEC, its client believes that the transaction has ended.
    client.transaction = undefined;
    if (command.name === "exec") client.watched.clear();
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
      cursors: this.#cursors,
      scripts: this.#scripts,
      channels: this.#channels,
      events: this.#databases.events,
      activity: this.#activity,
      isQueued,
      mayClaim: isQueued || this.#isLocal,
      restarts: 0,
      startMs: undefined,
      runQueued: this.#runQueued,
      runScripted: this.#runScripted,
      runPart: this.#runPart,
    };
  }

  #run(call: Call): Obstacle | undefined {
    const { command, reply } = call;
    const { backing } = this.#service;
    const calls = this.#activity.callsOf(command.name);
    const startMs = calls.begin();
    try {
      if (command.isAboutAll && !this.#service.knowsAll()) reply.refuse("stillJoining");
      else if (backing && isRefusedWrite(backing, command)) reply.refuse("backlogFull");
      else if (backing && command.isAboutAll && storedListings.has(command.name)) {
        reply.refuse(
          "notSupported",
          "ERR with a backing store, this command is not allowed in MULTI or a script",
        );
      } else if (backing && call.ids.length > 1) backing.retain(call.ids, () => command.run(call));
      else command.run(call);
      calls.end(startMs);
      return undefined;
    } catch (error) {
      if (isObstacle(error)) return error;
      throw error;
    }
  }

  /** A transaction or script cannot wait for a page, but its next try finds it. */
  #runAtOnce(call: Call): void {
    const obstacle = this.#run(call);
    if (!(obstacle instanceof PageMissing)) return;
    this.#service.resolve([obstacle.id], "linked", () => {});
    this.#reply.refuse("pageMissing");
  }

  readonly #runQueued = (args: Arguments, client: ClientState): void => {
    const command = findCommand(args);
    if (command !== undefined) this.#runAtOnce(this.#call(command, args, client, true));
  };

  readonly #runScripted: Call["runScripted"] = (args, client, keys) => {
    const command = findCommand(args);
    if (command === undefined || !hasArity(command, args.count)) {
      return this.#refuseUnknown(args, command);
    }
    const { scripted } = this.#databases.get(client.database);
    const call = this.#call(command, args, client, true, this.#reply, scripted);
    if (keys.admit(call.ids, isWrite(command) || command.name === "publish")) this.#runAtOnce(call);
    else this.#reply.refuse("keyUndeclared");
  };

  #idsOfTransaction({ transaction, watched, database }: ClientState): string[] {
    if (transaction === undefined) return [];
    const ids = new Set(
      [...watched.values()].flatMap(({ keyspace, key }) => keyspace.idsOf([key])),
    );
    let keyspace = this.#databases.get(database);
    for (const args of transaction.queue) {
      const command = findCommand(args) as Command;
      if (command.name === "select")
        keyspace = this.#databases.get(args.integer(1) ?? -1) ?? keyspace;
      for (const id of keyspace.idsOf(keysOf(command, args))) ids.add(id);
    }
    return [...ids];
  }

  readonly #hasDoubt = (id: string): boolean => this.#service.check(id) !== undefined;

  #queue(transaction: Transaction, args: Arguments): void {
    const bytes = transaction.bytes + args.bytes + limits.redisQueuedCommandBytes;
    if (bytes > limits.redisQueueBytesMax) {
      transaction.isBroken = true;
      this.#reply.refuse("queueTooLong");
      return;
    }
    transaction.bytes = bytes;
    transaction.queue.push(args.copy());
    this.#reply.status("QUEUED");
  }

  #refuseUnknown(args: Arguments, command: Command | undefined): void {
    if (command !== undefined) {
      const text = `ERR wrong number of arguments for '${command.name}' command`;
      this.#reply.refuse("wrongArguments", text);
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

function isObstacle(thrown: unknown): thrown is Obstacle {
  return [LeaseNeeded, PageMissing, IndexPending].some((kind) => thrown instanceof kind);
}

function hasArity({ arity }: Command, count: number): boolean {
  return arity < 0 ? count >= -arity : count === arity;
}
