import { assert, unreachable } from "../../base/assert.ts";
import type { Excess, PackedView, Refusal, WriteOutcome } from "../../core/commands/commands.ts";
import { type Doubt, doubts, type Need } from "../../core/reads/doubts.ts";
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
  updateFeature,
  Verb,
} from "../protocol/messages.ts";
import type { MsgpackWriter } from "../protocol/msgpack-writer.ts";
import {
  encodeBooleanReply,
  encodeCountReply,
  encodeExportReply,
  encodeGetReply,
  encodeNilReply,
  encodeReportReply,
  encodeWriteReply,
} from "../protocol/reply-codec.ts";
import type {
  Addressed,
  AtomicRequest,
  ExportRequest,
  FeedRequest,
  GetRequest,
  ImportRequest,
  ServiceRequest,
  WriteRequest,
} from "../protocol/requests.ts";
import { refusalOf, resolveThenRun } from "../resolve-then-run.ts";
import { runAtomically } from "../run-atomically.ts";
import type { Lease, SessionService } from "../service.ts";
import type { WaitHistogram, Waits } from "../waits.ts";
import { increment, lock, take } from "./atomic-commands.ts";
import { BulkRequests } from "./bulk-requests.ts";
import { type Caller, defer } from "./caller.ts";
import type { Subscription } from "./change-feed.ts";
import { limits } from "./limits.ts";
import { Replies } from "./replies.ts";
import type { ServerCounters } from "./server-counters.ts";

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

/** Passes valid requests to the service, and writes the replies. */
export class RequestHandler {
  readonly overLimits = new LimitRefusals<NativeLimit>();
  readonly #service: SessionService;
  readonly #writer: MsgpackWriter;
  readonly #replies: Replies;
  readonly #bulk: BulkRequests;
  readonly #waits: Waits;
  readonly #verbs: ReadonlySet<Verb> | undefined;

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
    this.#replies = new Replies(service, writer, counters, waits);
    this.#bulk = new BulkRequests(service, writer, this.#replies);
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
        if (this.#replies.mayWrite(request)) this.#runAtomic(request);
        break;
      case Verb.list:
        this.#bulk.list(request, caller);
        break;
      case Verb.count:
      case Verb.countNative:
      case Verb.countUnprefixed:
        this.#bulk.count(request, caller);
        break;
      case Verb.destroyAll:
        this.#bulk.destroyAll(request, caller);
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
        this.#replies.afterJoin(requestId, caller, () => this.#reportOfPeers(request, caller));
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
        if (this.#replies.knowsAll(requestId)) this.#moveState(request, caller);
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
    const features = [consistencyFeature, lateTouchFeature, updateFeature];
    if (this.#verbs?.has(Verb.operator) !== false) features.push(operatorFeature);
    const report = { protocol, version, node, cluster, state, pid: process.pid, features };
    encodeReportReply(this.#writer, requestId, report);
  }

  refuse(requestId: number, reason: RefusalReason, detail?: string): void {
    this.#replies.refuse(requestId, reason, detail);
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
    if (!this.#replies.mayWrite(request)) return false;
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
        this.#replies.replicate(requestId, ack, caller, write, startMs);
        return true;
      }
    }
    return false;
  }
}

function needOf(request: PlainRequest): Need {
  if (request.verb === Verb.get) return request.atLeast ?? "read";
  if (request.verb === Verb.create) return "create";
  return request.verb === Verb.set && request.update === undefined ? "save" : "read";
}

/** The stores ask for all peers with each save, but a touch with an `ack` is meant to reach them. */
function mayDefer({ verb, ack }: WriteRequest): boolean {
  return ack === undefined || (verb === Verb.set && ack.peers === "all");
}

function runInTime(service: SessionService, request: WriteRequest): WriteOutcome {
  if (mayDefer(request)) return runWrite(service, request);
  return service.undeferred(() => runWrite(service, request));
}

function runWrite(service: SessionService, request: WriteRequest): WriteOutcome {
  const { id } = request;
  switch (request.verb) {
    case Verb.create:
      return service.create(id, request.attributes, request.lifetime);
    case Verb.set:
      if (request.update)
        return service.update(id, request.attributes, request.lifetime, request.update);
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
