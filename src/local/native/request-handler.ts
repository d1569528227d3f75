import { assert, unreachable } from "../../base/assert.ts";
import { limits as backingLimits } from "../../core/backing/limits.ts";
import type { Cause } from "../../core/commands/causes.ts";
import type {
  Ack,
  DestroyedAll,
  Excess,
  ListPage,
  ListQuery,
  PackedView,
  Refusal,
  WriteOutcome,
} from "../../core/commands/commands.ts";
import type { Held } from "../../core/commands/key-commands.ts";
import { type Doubt, doubts, type Need } from "../../core/reads/doubts.ts";
import { Origin } from "../../core/store/packed/live-sessions.ts";
import { ownerName } from "../../session/record.ts";
import { LimitRefusals } from "../limit-refusals.ts";
import { frameHeaderBytes } from "../protocol/framing.ts";
import { limits as frameLimits } from "../protocol/limits.ts";
import {
  consistencyFeature,
  lateTouchFeature,
  nameOf,
  operatorFeature,
  type RefusalReason,
  refusals,
  Verb,
} from "../protocol/messages.ts";
import type { MsgpackWriter } from "../protocol/msgpack-writer.ts";
import {
  type AllDestroyed,
  encodeBooleanReply,
  encodeCountReply,
  encodeDestroyAllReply,
  encodeExportReply,
  encodeGetReply,
  encodeListReply,
  encodeNilReply,
  encodeRefusal,
  encodeReportReply,
  encodeWriteReply,
} from "../protocol/reply-codec.ts";
import type {
  Addressed,
  AtomicRequest,
  DestroyAllRequest,
  ExportRequest,
  FeedRequest,
  GetRequest,
  ImportRequest,
  ListRequest,
  ServiceRequest,
  WriteRequest,
} from "../protocol/requests.ts";
import { isOfRedisClient, originOf } from "../redis/sessions/record-origins.ts";
import { refusalOf, resolveThenRun } from "../resolve-then-run.ts";
import { runAtomically } from "../run-atomically.ts";
import type { BackingService, Lease, ScanFailure, SessionService } from "../service.ts";
import type { Connection } from "../socket/connection.ts";
import { countStored, StoredLists, scanAll } from "../stored-queries.ts";
import type { WaitHistogram, Waits } from "../waits.ts";
import { increment, lock, take } from "./atomic-commands.ts";
import type { Subscription } from "./change-feed.ts";
import { limits } from "./limits.ts";
import { listWithPeers } from "./owner-list.ts";
import type { ServerCounters } from "./server-counters.ts";

/** The client whose requests are handled. */
export interface Caller {
  readonly connection: Connection;
  readonly subscription: Subscription;
  /** The memory of its requests that wait for peers or for a lease. */
  waitingBytes: number;
  /** Whether a read waits for the turn of a large reply; see `LargeTransfers`. */
  awaitsLargeTurn: boolean;
  /** Whether it has said that an operator's command makes its requests, and no app. */
  isOperator: boolean;
}

export type NativeLimit = "sessionTooLarge" | "attributesTooMany" | "replyTooLarge";

type PlainRequest = GetRequest | WriteRequest;

const reasonOf = {
  exists: "sessionExists",
  changed: "sessionChanged",
  other_owner: "ownerChanged",
  too_large: "sessionTooLarge",
  too_many_attributes: "attributesTooMany",
  bad_id: "idInvalid",
} as const satisfies Record<Refusal, RefusalReason>;

const noneDestroyed: AllDestroyed = { count: 0, stamp: undefined, complete: true };

/** Passes valid requests to the service, and writes the replies. */
export class RequestHandler {
  readonly overLimits = new LimitRefusals<NativeLimit>();
  readonly #service: SessionService;
  readonly #writer: MsgpackWriter;
  readonly #counters: ServerCounters;
  readonly #waits: Waits;
  readonly #verbs: ReadonlySet<Verb> | undefined;
  readonly #storedLists = new StoredLists();

  /** `verbs`: the only ones that it handles; by default all. */
  constructor(
    service: SessionService,
    writer: MsgpackWriter,
    counters: ServerCounters,
    waits: Waits,
    verbs?: ReadonlySet<Verb>,
  ) {
    this.#service = service;
    this.#writer = writer;
    this.#counters = counters;
    this.#waits = waits;
    this.#verbs = verbs;
  }

  /** Several requests come next. */
  beginBatch(): void {
    this.#service.beginBatch();
  }

  /**
   * Handles the request now, or once this node knows its session, or replies once peers have
   * confirmed the write. A later reply is written through the caller, which sends it.
   */
  handle(request: ServiceRequest, caller: Caller): void {
    if (this.#verbs !== undefined && !this.#verbs.has(request.verb)) {
      this.refuse(request.requestId, "verbForbidden");
      return;
    }
    if (!("id" in request)) this.#handle(request, caller);
    else if (!isPlain(request) || "atomic" in request) this.#handleAtomically(request, caller);
    else if (this.#isLargeRead(request)) this.#readInTurn(request, caller);
    else if (this.#hasDoubt(request)) this.#resolveThenHandle(request, caller);
    else this.#handlePlain(request, caller, undefined);
  }

  /** `startMs`: since when the request has waited, if it has. */
  #handlePlain(request: PlainRequest, caller: Caller, startMs: number | undefined): void {
    if (request.verb === Verb.get) this.#get(request, caller);
    else if (this.#write(request, caller, startMs)) return;
    this.#waitsOf(request).end(startMs);
  }

  #waitsOf(request: PlainRequest): WaitHistogram {
    const isTouch = request.verb === Verb.touch && request.ack === undefined;
    return request.verb === Verb.get || isTouch ? this.#waits.reads : this.#waits.saves;
  }

  #handleAtomically(request: Extract<ServiceRequest, Addressed>, caller: Caller): void {
    const bytes = limits.localWaitingBytes + valueBytesOf(request);
    caller.waitingBytes += bytes;
    const startMs = performance.now();
    runAtomically(this.#service, caller.connection, [request.id], (lease) => {
      caller.waitingBytes -= bytes;
      if (typeof lease !== "string") return this.#runLeased(request, lease, caller, startMs);
      this.#waits.leases.end(startMs);
      if (lease === "no_lease") this.refuse(request.requestId, "leaseMissing");
      else if (lease === "cache_stale") this.#refuseFor(request.requestId, lease);
      else this.refuse(request.requestId, "leaseMissing", `nothing was done: ${doubts[lease]}`);
    });
  }

  /** Runs a request, and keeps its reply until it is certain that the next holder sees the write. */
  #runLeased(request: ServiceRequest, lease: Lease, caller: Caller, startMs: number): void {
    const { requestId } = request;
    const writer = this.#writer;
    const start = writer.position;
    const saves = this.#service.saves();
    this.#service.conditionally("values", () => this.#handle(request, caller));
    const failure = this.#service.saves() === saves ? "leaseMissing" : "outcomeUncertain";
    const reply = writer.written().toString("latin1", start);
    writer.truncate(start);
    const answer = defer(caller, reply.length);
    lease.release((isCertain) => {
      this.#waits.leases.end(startMs);
      answer(() => (isCertain ? writer.latin1(reply) : this.refuse(requestId, failure)));
    });
  }

  #hasDoubt(request: PlainRequest): boolean {
    if (this.#service.check(request.id, needOf(request)) !== undefined) return true;
    return request.verb === Verb.rotate && this.#service.check(request.newId) !== undefined;
  }

  #resolveThenHandle(request: PlainRequest, caller: Caller): void {
    const ids = request.verb === Verb.rotate ? [request.id, request.newId] : [request.id];
    const startMs = performance.now();
    const bytes = valueBytesOf(request);
    caller.waitingBytes += bytes;
    resolveThenRun(this.#service, caller.connection, ids, needOf(request), (failure) => {
      caller.waitingBytes -= bytes;
      // The session may have arrived while the request waited for it.
      if (failure === undefined && this.#isLargeRead(request)) this.#readInTurn(request, caller);
      else this.#handleResolved(request, caller, failure, startMs);
    });
  }

  #handleResolved(
    request: PlainRequest,
    caller: Caller,
    failure: Doubt | undefined,
    startMs: number,
  ): void {
    if (failure === undefined) {
      this.#handlePlain(request, caller, startMs);
      return;
    }
    this.#waitsOf(request).end(startMs);
    // A client that has named a write may go on without it, and knows that by the error's code.
    if (typeof needOf(request) === "string" || failure === "cache_stale") {
      this.#refuseFor(request.requestId, failure);
    } else this.refuse(request.requestId, "writeNotHere", doubts[failure]);
  }

  #isLargeRead({ verb, id }: PlainRequest): boolean {
    return verb === Verb.get && this.#service.keys.isLarge(id);
  }

  /** Later requests of the client wait with the read, which must not see their writes. */
  #readInTurn(request: PlainRequest, caller: Caller): void {
    const { connection } = caller;
    const startMs = performance.now();
    const answer = defer(caller, 0);
    caller.awaitsLargeTurn = true;
    const read = () =>
      resolveThenRun(this.#service, connection, [request.id], needOf(request), (failure) => {
        this.#handleResolved(request, caller, failure, startMs);
        connection.large.replyWritten();
      });
    connection.large.awaitReplyTurn(() =>
      answer(() => {
        caller.awaitsLargeTurn = false;
        read();
      }),
    );
  }

  #refuseFor(requestId: number, doubt: Doubt): void {
    this.refuse(requestId, refusalOf(doubt), `the sidecar cannot tell yet: ${doubts[doubt]}`);
  }

  #handle(request: ServiceRequest, caller: Caller): void {
    const { requestId } = request;
    const service = this.#service;
    const writer = this.#writer;
    switch (request.verb) {
      case Verb.get:
        this.#get(request, caller);
        break;
      case Verb.create:
      case Verb.set:
      case Verb.patch:
      case Verb.touch:
      case Verb.destroy:
      case Verb.rotate:
        this.#write(request, caller, undefined);
        break;
      case Verb.increment:
      case Verb.take:
      case Verb.lock:
      case Verb.extendLock:
        if (this.#mayWrite(request)) this.#runAtomic(request);
        break;
      case Verb.list:
        this.#beginList(request, caller);
        break;
      case Verb.count:
      case Verb.countNative:
      case Verb.countUnprefixed:
        this.#afterJoin(requestId, caller, () => this.#count(request, caller));
        break;
      case Verb.destroyAll:
        this.#beginDestroyAll(request, caller);
        break;
      case Verb.watch:
      case Verb.unwatch:
      case Verb.track:
        this.#feed(request, caller.subscription);
        break;
      case Verb.why:
      case Verb.whyOwner:
      case Verb.peerWarnings:
      case Verb.preload:
        this.#reportOfPeers(request, caller);
        break;
      case Verb.logoutAll:
        this.#afterJoin(requestId, caller, () => this.#reportOfPeers(request, caller));
        break;
      case Verb.logRemoval:
        service.logRemoval({ ...request, complete: request.complete && service.reachesAll() });
        encodeNilReply(writer, requestId);
        break;
      case Verb.stats:
      case Verb.survey:
      case Verb.reloadKeys:
        this.#reportOfNode(request);
        break;
      case Verb.exportState:
      case Verb.importState:
        if (this.#knowsAll(requestId)) this.#moveState(request, caller);
        break;
      case Verb.operator:
        caller.isOperator = true;
        encodeNilReply(writer, requestId);
        break;
      case Verb.ping:
        encodeNilReply(writer, requestId);
        break;
      default:
        unreachable(request);
    }
  }

  /** Tells the client who this is, and which version of the protocol both are to speak. */
  greet(requestId: number, protocol: number): void {
    const { version, node, cluster, state } = this.#service.hello();
    const features = [consistencyFeature, lateTouchFeature];
    if (this.#verbs?.has(Verb.operator) !== false) features.push(operatorFeature);
    const report = { protocol, version, node, cluster, state, pid: process.pid, features };
    encodeReportReply(this.#writer, requestId, report);
  }

  /** `detail`: a text in place of the reason's usual sentence. */
  refuse(requestId: number, reason: RefusalReason, detail?: string): void {
    this.#counters.refusals[reason] += 1;
    encodeRefusal(this.#writer, requestId, reason, detail);
  }

  #runAtomic(request: AtomicRequest): void {
    const { requestId } = request;
    const service = this.#service;
    const writer = this.#writer;
    if (request.verb === Verb.take) {
      take(service, request.id, (view) => this.#show(request, view));
      return;
    }
    const result =
      request.verb === Verb.increment ? increment(service, request) : lock(service, request);
    if (typeof result === "string") this.refuse(requestId, result);
    else if (typeof result === "object") this.#refuseWrite(request, result);
    else if (typeof result === "number") encodeCountReply(writer, requestId, result);
    else encodeBooleanReply(writer, requestId, result);
  }

  #reportOfPeers(request: ServiceRequest, { connection }: Caller): void {
    const service = this.#service;
    const done = (report: Record<string, unknown>) =>
      connection.reply(() => encodeReportReply(this.#writer, request.requestId, report));
    connection.defer();
    if (request.verb === Verb.why) service.why(request.about, done);
    else if (request.verb === Verb.whyOwner) service.whyOwner(request.owner, done);
    else if (request.verb === Verb.preload) service.preload(request.job, request.mayLoad, done);
    else if (request.verb === Verb.logoutAll) service.logoutAll(request.job, done);
    else service.peerWarnings(done);
  }

  #reportOfNode({ requestId, verb }: ServiceRequest): void {
    if (verb === Verb.stats) encodeReportReply(this.#writer, requestId, this.#service.stats());
    else if (verb === Verb.survey)
      encodeReportReply(this.#writer, requestId, this.#service.survey());
    else this.#reloadKeys(requestId);
  }

  #reloadKeys(requestId: number): void {
    const outcome = this.#service.reloadKeys();
    if (typeof outcome === "string") this.refuse(requestId, "keysRefused", outcome);
    else encodeReportReply(this.#writer, requestId, { ...outcome });
  }

  #moveState(request: ExportRequest | ImportRequest, caller: Caller): void {
    const { requestId, job } = request;
    if (request.verb === Verb.exportState) {
      const piece = this.#service.exportState(job);
      if (typeof piece === "string") this.refuse(requestId, "stateRefused", piece);
      else encodeExportReply(this.#writer, requestId, piece);
      return;
    }
    const bytes = Buffer.from(request.bytes, "latin1");
    const answer = defer(caller, bytes.length);
    this.#service.importState(job, request.evenOld, bytes, (report) =>
      answer(() => {
        if (typeof report === "string") this.refuse(requestId, "stateRefused", report);
        else encodeReportReply(this.#writer, requestId, { ...report });
      }),
    );
  }

  #get(request: GetRequest, caller: Caller): void {
    const view = this.#service.read(request.id);
    if (this.#show(request, view) && view !== undefined) caller.subscription.read(request.id);
  }

  /** Replies with a session. Returns false if it has sent an error, since no frame holds the session. */
  #show(request: GetRequest | AtomicRequest, view: PackedView | undefined): boolean {
    const writer = this.#writer;
    const start = writer.position;
    encodeGetReply(writer, request.requestId, view);
    const size = writer.position - start - frameHeaderBytes;
    const limit = frameLimits.localFrameBytesMax;
    if (size <= limit) return true;
    writer.truncate(start);
    this.#refuseOverLimit(request, "replyTooLarge", { size, limit });
    return false;
  }

  #refuseWrite(request: WriteRequest | AtomicRequest, { refusal, excess }: WriteOutcome): void {
    assert(refusal !== undefined, "only a refused write gets an error");
    const reason = reasonOf[refusal];
    if (excess === undefined) this.refuse(request.requestId, reason);
    else this.#refuseOverLimit(request, reason as NativeLimit, excess);
  }

  #refuseOverLimit(
    request: PlainRequest | AtomicRequest,
    reason: NativeLimit,
    excess: Excess,
  ): void {
    this.overLimits.note(reason, nameOf(request.verb), request.id, excess);
    const [, sentence] = refusals[reason];
    const detail = reason === "sessionTooLarge" ? `${sentence} of ${excess.limit} bytes` : sentence;
    this.refuse(request.requestId, reason, detail);
  }

  /** A joining node does not know all sessions yet, and must not present a part as all. */
  #knowsAll(requestId: number): boolean {
    const knows = this.#service.knowsAll();
    if (!knows) this.refuse(requestId, "stillJoining");
    return knows;
  }

  /** Runs a request about all sessions now, or if the join ends while a read would still wait. */
  #afterJoin(requestId: number, caller: Caller, run: () => void): void {
    if (this.#service.knowsAll()) {
      run();
      return;
    }
    const answer = defer(caller, 0);
    const ended = () => answer(() => this.#knowsAll(requestId) && run());
    this.#service.searchOwner(undefined, () => {}, ended);
  }

  /** Apps do not wait for peers to list what this node has evicted, but an operator does. */
  #beginList(request: ListRequest, caller: Caller): void {
    const { requestId, query } = request;
    const service = this.#service;
    if (query.owner === undefined || service.backing !== undefined) {
      this.#afterJoin(requestId, caller, () => this.#list(request, caller));
    } else if (query.withOwners ? service.needsOwnerSearch() : !service.knowsAll()) {
      const answer = defer(caller, 0);
      listWithPeers(service, query, (page) =>
        answer(() => {
          if (page === undefined) this.refuse(requestId, "stillJoining");
          else encodeListReply(this.#writer, requestId, page, query);
        }),
      );
    } else this.#list(request, caller);
  }

  #beginDestroyAll(request: DestroyAllRequest, caller: Caller): void {
    const service = this.#service;
    const { backing } = service;
    if (backing !== undefined) {
      const run = () => this.#mayWrite(request) && this.#destroyAllStored(request, backing, caller);
      this.#afterJoin(request.requestId, caller, run);
    } else if (service.needsOwnerSearch()) this.#destroyAllWithPeers(request, caller);
    else this.#destroyAll(request, caller, noneDestroyed);
  }

  /** Ends each session of the owner that peers name, and then those that only this node has. */
  #destroyAllWithPeers(request: DestroyAllRequest, caller: Caller): void {
    const { requestId, owner, except } = request;
    const service = this.#service;
    let { count, stamp } = noneDestroyed;
    const visit = (id: string) => {
      // The peer may have named a session that has ended, or has another user by now.
      const held = service.get(id)?.attributes.find(({ name }) => name === ownerName);
      if (id === except || held?.value !== owner) return;
      stamp = service.because(causeOfAll(caller), () => service.destroy(id)).stamp;
      count += 1;
    };
    caller.connection.defer();
    caller.waitingBytes += limits.localWaitingBytes;
    service.searchOwner(owner, visit, (outcome) => {
      caller.waitingBytes -= limits.localWaitingBytes;
      const complete = outcome === "all";
      if (outcome !== "unknown") this.#destroyAll(request, caller, { count, stamp, complete });
      else caller.connection.reply(() => this.refuse(requestId, "stillJoining"));
    });
  }

  /**
   * Ends the sessions of an owner in parts, so that no other client waits however many there are.
   * It ends all of them, even if the client has gone. Unless `isLocal`, peers or the backing store
   * have been asked for the sessions that memory lacks.
   */
  #destroyAll(
    request: DestroyAllRequest,
    caller: Caller,
    before: AllDestroyed,
    isLocal = before === noneDestroyed,
  ): void {
    const { requestId, ack } = request;
    const { connection } = caller;
    const outcome = this.#destroySome(request, caller);
    const sum = {
      count: before.count + outcome.count,
      stamp: outcome.stamp ?? before.stamp,
      complete: isLocal ? outcome.complete : before.complete,
    };
    const isFirst = before === noneDestroyed;
    // The wait for peers may be what shows that one of them is out of reach.
    const write = (_holders = 0, isEverywhere = true) => {
      const complete = sum.complete && isEverywhere && this.#service.reachesAll();
      encodeDestroyAllReply(this.#writer, requestId, { ...sum, complete });
    };
    const finish = () => (ack ? this.#replicate(requestId, ack, caller, write) : write());
    if (outcome.more) {
      if (isFirst) connection.defer();
      setImmediate(() => this.#destroyAll(request, caller, sum, isLocal));
    } else if (isFirst) finish();
    else connection.reply(finish);
  }

  #destroySome({ owner, except }: DestroyAllRequest, caller: Caller): DestroyedAll {
    return this.#service.because(causeOfAll(caller), () => this.#service.destroyAll(owner, except));
  }

  /** Ends what is in memory at once, and then each session that the backing store has of the owner. */
  #destroyAllStored(request: DestroyAllRequest, backing: BackingService, caller: Caller): void {
    const { owner } = request;
    let { count, stamp } = noneDestroyed;
    const onLoaded = () => {
      const outcome = this.#destroySome(request, caller);
      count += outcome.count;
      stamp = outcome.stamp ?? stamp;
    };
    onLoaded();
    caller.connection.defer();
    caller.waitingBytes += backingLimits.backingBatchBytes;
    let unreadable = 0;
    scanAll(
      backing,
      { owner, onLoaded },
      (page) => {
        unreadable += page.unreadable;
        return true;
      },
      (last) => {
        caller.waitingBytes -= backingLimits.backingBatchBytes;
        const complete = typeof last !== "string" && unreadable === 0;
        this.#destroyAll(request, caller, { count, stamp, complete });
      },
    );
  }

  #list({ requestId, query }: ListRequest, caller: Caller): void {
    const { backing } = this.#service;
    const write = (page: ListPage) => encodeListReply(this.#writer, requestId, page, query);
    if (backing === undefined) write(this.#listMemory(query));
    else this.#storedLists.list(backing, query, this.#afterScan(requestId, caller, write));
  }

  #listMemory(query: ListQuery): ListPage {
    const page = this.#service.list(query);
    if (!query.withKinds) return page;
    const sessions = page.sessions.map((listed) => {
      const held = this.#service.keys.lookUp(listed.id, false);
      return { ...listed, isKey: held !== undefined && isOfRedisClient(held.record) };
    });
    return { ...page, sessions };
  }

  #count({ requestId, verb }: ServiceRequest, caller: Caller): void {
    const [isNative, isUnprefixed] = [verb === Verb.countNative, verb === Verb.countUnprefixed];
    const { backing } = this.#service;
    const write = (count: number) => encodeCountReply(this.#writer, requestId, count);
    if (backing === undefined)
      write(isUnprefixed ? this.#service.countUnprefixed() : this.#service.count(isNative));
    else {
      const done = this.#afterScan(requestId, caller, write);
      const isCounted = ({ record }: Held) =>
        isUnprefixed
          ? originOf(record) === Origin.unprefixedStore
          : !(isNative && isOfRedisClient(record));
      countStored(
        backing,
        (records) => records.filter(isCounted).map(({ record }) => record.id),
        done,
      );
    }
  }

  #afterScan<T extends object | number>(
    requestId: number,
    caller: Caller,
    write: (found: T) => void,
  ) {
    const answer = defer(caller, backingLimits.backingBatchBytes);
    return (found: T | ScanFailure): void =>
      answer(() => {
        if (typeof found !== "string") write(found);
        else this.refuse(requestId, found === "unavailable" ? "backingUnavailable" : found);
      });
  }

  #mayWrite({ requestId, verb }: ServiceRequest): boolean {
    const isRemoval = verb === Verb.destroy || verb === Verb.destroyAll || verb === Verb.take;
    const isRefused = this.#service.backing?.refuses(isRemoval) === true;
    if (isRefused) this.refuse(requestId, "backlogFull");
    return !isRefused;
  }

  #feed(request: FeedRequest, subscription: Subscription): void {
    const { requestId } = request;
    if (request.verb === Verb.unwatch) {
      encodeBooleanReply(this.#writer, requestId, subscription.unwatch(request.watch));
      return;
    }
    if (request.verb === Verb.track) subscription.setTracking(requestId, request.countMax);
    else if (!subscription.watch(requestId, request.prefix)) {
      this.refuse(requestId, "watchInvalid");
      return;
    }
    encodeNilReply(this.#writer, requestId);
  }

  /** Returns whether the reply waits for peers. That wait is counted when it ends. */
  #write(request: WriteRequest, caller: Caller, startMs: number | undefined): boolean {
    if (!this.#mayWrite(request)) return false;
    const { requestId, ack } = request;
    const service = this.#service;
    const outcome = caller.isOperator
      ? service.because("operator", () => runInTime(service, request))
      : runInTime(service, request);
    if (outcome.refusal !== undefined) this.#refuseWrite(request, outcome);
    else if (ack === undefined) encodeWriteReply(this.#writer, requestId, outcome);
    else {
      const write = (holders: number) =>
        encodeWriteReply(this.#writer, requestId, outcome, holders);
      // Even a request that wrote nothing waits for all: what made it needless may be on its way.
      if (outcome.stamp === undefined && ack.peers !== "all") write(0);
      else {
        this.#replicate(requestId, ack, caller, write, startMs);
        return true;
      }
    }
    return false;
  }

  /** Writes a reply when the peers have the writes so far. */
  #replicate(
    requestId: number,
    ack: Ack,
    caller: Caller,
    write: (holders: number, isEverywhere: boolean) => void,
    startMs: number = performance.now(),
  ): void {
    const answer = defer(caller, 0);
    const waits = this.#service.replicate(ack, (holders, isEverywhere) => {
      this.#waits.saves.end(startMs);
      answer(() => write(holders, isEverywhere));
    });
    if (waits) return;
    this.#waits.saves.end(startMs);
    answer(() => this.refuse(requestId, "acksTooMany"));
  }
}

function needOf(request: PlainRequest): Need {
  if (request.verb === Verb.get) return request.atLeast ?? "read";
  if (request.verb === Verb.create) return "create";
  return request.verb === Verb.set ? "save" : "read";
}

/** The stores ask for all peers with each save, but a touch with an `ack` is meant to reach them. */
function mayDefer({ verb, ack }: WriteRequest): boolean {
  return ack === undefined || (verb === Verb.set && ack.peers === "all");
}

function runInTime(service: SessionService, request: WriteRequest): WriteOutcome {
  if (mayDefer(request)) return runWrite(service, request);
  return service.undeferred(() => runWrite(service, request));
}

function causeOfAll({ isOperator }: Caller): Cause {
  return isOperator ? "operator" : "logout_everywhere";
}

function runWrite(service: SessionService, request: WriteRequest): WriteOutcome {
  const { id } = request;
  switch (request.verb) {
    case Verb.create:
      return service.create(id, request.attributes, request.lifetime);
    case Verb.set:
      return service.set(id, request.attributes, request.lifetime);
    case Verb.patch:
      return service.patch(id, request.set, request.unset, request.ifStamp);
    case Verb.touch:
      if (request.agoMs !== undefined) return service.touchLate(id, request.agoMs);
      return service.touch(id, request.idleMs);
    case Verb.destroy:
      return service.destroy(id, { isConfirmed: request.ack?.peers === "all" });
    case Verb.rotate:
      return service.rotate(id, request.newId);
  }
}

/** Announces a later reply, charges the client for it, and returns the function that gives it. */
function defer(caller: Caller, replyBytes: number): (write: () => void) => void {
  const bytes = limits.localWaitingBytes + replyBytes;
  caller.waitingBytes += bytes;
  caller.connection.defer();
  return (write) => {
    caller.waitingBytes -= bytes;
    caller.connection.reply(write);
  };
}

function isPlain(request: Extract<ServiceRequest, Addressed>): request is PlainRequest {
  const { verb } = request;
  return verb !== Verb.increment && verb !== Verb.take && !("holder" in request);
}

function valueBytesOf(request: ServiceRequest): number {
  const values = "attributes" in request ? request.attributes : "set" in request ? request.set : [];
  const names = "unset" in request ? request.unset : [];
  const texts = [...names, ...values.flatMap(({ name, value }) => [name, value])];
  return texts.reduce((bytes, text) => bytes + text.length, 0);
}
