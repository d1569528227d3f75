import { assert, unreachable } from "../../base/assert.ts";
import type { Excess, PackedView, Refusal, WriteOutcome } from "../../core/commands/commands.ts";
import { doubts } from "../../core/reads/doubts.ts";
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
  storesFeature,
  updateFeature,
  Verb,
} from "../protocol/messages.ts";
import type { MsgpackWriter } from "../protocol/msgpack-writer.ts";
import {
  encodeEndReply,
  encodeExportReply,
  encodeGetReply,
  encodeMissReply,
  encodeReply,
  encodeReportReply,
  encodeWriteReply,
} from "../protocol/reply-codec.ts";
import type {
  AtomicRequest,
  CallRequest,
  ExportRequest,
  FeedRequest,
  GetRequest,
  ImportRequest,
  ServiceRequest,
  WriteRequest,
} from "../protocol/requests.ts";
import { refusalOf } from "../resolve-then-run.ts";
import type { Lease, SessionService } from "../service.ts";
import type { WaitHistogram, Waits } from "../waits.ts";
import { increment, lock } from "./atomic-commands.ts";
import { BulkRequests } from "./bulk-requests.ts";
import { type Caller, defer } from "./caller.ts";
import type { Subscription } from "./change-feed.ts";
import { idAtRisk, isOvertaken, isPlainSave } from "./overtaken-saves.ts";
import { Replies } from "./replies.ts";
import {
  type Failure,
  isPlain,
  type OpenRequest,
  type PlainRequest,
  RequestWaits,
  type Services,
  type Wait,
} from "./request-waits.ts";
import type { ServerCounters } from "./server-counters.ts";
import { end, missOf, renew, replace } from "./store-commands.ts";

export type NativeLimit = "sessionTooLarge" | "attributesTooMany" | "replyTooLarge";

const reasonOf = {
  exists: "sessionExists",
  changed: "sessionChanged",
  ended: "sessionEnded",
  other_owner: "ownerChanged",
  too_large: "sessionTooLarge",
  too_many_attributes: "attributesTooMany",
  bad_id: "idInvalid",
} as const satisfies Record<Refusal, RefusalReason>;

/**
 * Passes valid requests to the service, and writes the replies. `#advance` finds what a request has to
 * wait for before it runs, and every such wait ends by calling `#advance` again.
 */
export class RequestHandler {
  readonly overLimits = new LimitRefusals<NativeLimit>();
  readonly #service: SessionService;
  readonly #writer: MsgpackWriter;
  readonly #replies: Replies;
  readonly #bulk: BulkRequests;
  readonly #waits: RequestWaits;
  readonly #histograms: Waits;
  readonly #verbs: ReadonlySet<Verb> | undefined;

  /** `verbs`: the only ones that it handles; by default all. */
  constructor(
    services: Services,
    writer: MsgpackWriter,
    counters: ServerCounters,
    histograms: Waits,
    verbs?: ReadonlySet<Verb>,
  ) {
    const { service } = services;
    this.#service = service;
    this.#writer = writer;
    this.#replies = new Replies(service, writer, counters, histograms);
    this.#bulk = new BulkRequests(services, writer, this.#replies);
    this.#waits = new RequestWaits(services);
    this.#histograms = histograms;
    this.#verbs = verbs;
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
    this.#advance({
      request,
      caller,
      sentMs: isPlainSave(request)
        ? caller.connection.arrivals.sentMsFor(idAtRisk(request))
        : undefined,
      startMs: undefined,
      isLoaded: false,
      hasStalled: undefined,
      hasLargeTurn: false,
      lease: undefined,
    });
  }

  /** Takes a request one step further: to its next wait, or to its reply. `failure` has ended its last wait. */
  #advance(open: OpenRequest, failure?: Failure): void {
    // A save gets the time of its checks as its stamp, so a stall after them cannot make it the latest.
    if (open.sentMs !== undefined) this.#service.beginBatch();
    if (open.hasStalled?.()) open.isLoaded = false;
    const wait = failure === undefined ? this.#waits.first(open) : undefined;
    if (wait !== undefined) {
      this.#wait(open, wait);
      return;
    }
    const { request, caller, startMs, lease } = open;
    if (failure !== undefined) this.#refuseAfterWait(open, failure);
    else if (lease !== undefined) this.#runLeased(open, lease);
    else if (this.#isOvertaken(open)) this.#refuseAfterWait(open, "overtaken");
    else if (isPlain(request)) this.#runPlain(request, caller, startMs);
    else this.#run(request, caller);
    if (open.hasLargeTurn) caller.connection.large.replyWritten();
  }

  #wait(open: OpenRequest, wait: Wait): void {
    open.startMs ??= performance.now();
    open.isLoaded = false;
    open.hasStalled = open.caller.connection.watchForStall();
    wait(open, (failure) => this.#advance(open, failure));
  }

  #isOvertaken({ request, caller, sentMs }: OpenRequest): boolean {
    if (sentMs === undefined || !caller.connection.isOverdue(sentMs)) return false;
    const isGivenUp = caller.connection.isGivenUp(sentMs);
    return isPlainSave(request) && isOvertaken(this.#service, request, sentMs, isGivenUp);
  }

  #refuseAfterWait({ request, startMs }: OpenRequest, failure: Failure | "overtaken"): void {
    const { requestId } = request;
    const isLeased = "id" in request && !isPlain(request);
    if (isPlain(request)) this.#histogramOf(request).end(startMs);
    else if (isLeased) this.#histograms.leases.end(startMs);
    if (failure === "still_joining") this.refuse(requestId, "stillJoining");
    else if (failure === "overtaken") this.refuse(requestId, "writeOvertaken");
    else if (failure === "no_lease") this.refuse(requestId, "leaseMissing");
    else if (isLeased && failure !== "cache_stale") {
      this.refuse(requestId, "leaseMissing", `nothing was done: ${doubts[failure]}`);
    } else if (request.verb === Verb.get && request.atLeast && failure !== "cache_stale") {
      // A client that has named a write may go on without it, and knows that by the error's code.
      this.refuse(requestId, "writeNotHere", doubts[failure]);
    } else
      this.refuse(requestId, refusalOf(failure), `the sidecar cannot tell yet: ${doubts[failure]}`);
  }

  /** `startMs`: since when the request has waited, if it has. */
  #runPlain(request: PlainRequest, caller: Caller, startMs: number | undefined): void {
    if (request.verb === Verb.get) this.#get(request, caller);
    else if (this.#write(request, caller, startMs)) return;
    this.#histogramOf(request).end(startMs);
  }

  #histogramOf(request: PlainRequest): WaitHistogram {
    const isTouch = request.verb === Verb.touch && request.ack === undefined;
    return request.verb === Verb.get || isTouch ? this.#histograms.reads : this.#histograms.saves;
  }

  /** Runs a request, and keeps its reply until it is certain that the next holder sees the write. */
  #runLeased({ request, caller, startMs }: OpenRequest, lease: Lease): void {
    const { requestId } = request;
    const writer = this.#writer;
    const start = writer.position;
    const saves = this.#service.saves();
    this.#service.conditionally("values", () => this.#run(request, caller));
    const failure = this.#service.saves() === saves ? "leaseMissing" : "outcomeUncertain";
    const reply = writer.written().toString("latin1", start);
    writer.truncate(start);
    const answer = defer(caller, reply.length);
    lease.release((isCertain) => {
      this.#histograms.leases.end(startMs);
      answer(() => (isCertain ? writer.latin1(reply) : this.refuse(requestId, failure)));
    });
  }

  #run(request: ServiceRequest, caller: Caller): void {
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
      case Verb.call:
        this.#call(request, caller);
        break;
      case Verb.stats:
        encodeReportReply(writer, requestId, service.stats());
        break;
      case Verb.reloadKeys:
        this.#reloadKeys(requestId);
        break;
      case Verb.exportState:
      case Verb.importState:
        if (this.#replies.knowsAll(requestId)) this.#moveState(request, caller);
        break;
      case Verb.operator:
        caller.isOperator = true;
        encodeReply(writer, requestId);
        break;
      case Verb.ping:
        encodeReply(writer, requestId);
        break;
      default:
        unreachable(request);
    }
  }

  /** Tells the client who this is, and which version of the protocol both are to speak. */
  greet(requestId: number, protocol: number): void {
    const { version, node, cluster, state } = this.#service.hello();
    const features = [consistencyFeature, lateTouchFeature, updateFeature, storesFeature];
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
      const view = service.read(request.id);
      // A destroy of a missing session would end one that another node is just starting.
      if (this.#show(request, view) && view !== undefined) service.destroy(request.id);
      return;
    }
    const result =
      request.verb === Verb.increment ? increment(service, request) : lock(service, request);
    if (typeof result === "string") this.refuse(requestId, result);
    else if (typeof result === "object") this.#refuseWrite(request, result);
    else encodeReply(writer, requestId, result);
  }

  #call({ requestId, name, json }: CallRequest, caller: Caller): void {
    const answer = defer(caller, json.length);
    this.#service.call(name, json, (outcome) =>
      answer(() => {
        if (typeof outcome === "string") this.refuse(requestId, outcome);
        else if (outcome === undefined) encodeReply(this.#writer, requestId);
        else encodeReportReply(this.#writer, requestId, outcome);
      }),
    );
  }

  #reloadKeys(requestId: number): void {
    const outcome = this.#service.reloadKeys();
    if (typeof outcome === "string") this.refuse(requestId, "keysRefused", outcome);
    else encodeReportReply(this.#writer, requestId, outcome);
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
        else encodeReportReply(this.#writer, requestId, report);
      }),
    );
  }

  #get(request: GetRequest, caller: Caller): void {
    const { requestId, id, load } = request;
    if (load?.renews) renew(this.#service, id);
    const view = this.#service.read(id);
    caller.connection.arrivals.shown([id]);
    if (load && !view) encodeMissReply(this.#writer, requestId, missOf(this.#service, id));
    else if (this.#show(request, view) && view !== undefined) caller.subscription.read(id);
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
      encodeReply(this.#writer, requestId, subscription.unwatch(request.watch));
      return;
    }
    if (request.verb === Verb.track) subscription.setTracking(requestId, request.countMax);
    else if (!subscription.watch(requestId, request.prefix)) {
      this.refuse(requestId, "watchInvalid");
      return;
    }
    encodeReply(this.#writer, requestId);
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
    else if (ack === undefined) this.#tell(request, outcome);
    else {
      const write = (holders: number) => this.#tell(request, outcome, holders);
      // Even a request that wrote nothing waits for all: what made it needless may be on its way.
      if (outcome.stamp === undefined && ack.peers !== "all") write(0);
      else {
        this.#replies.replicate(requestId, ack, caller, write, startMs);
        return true;
      }
    }
    return false;
  }

  #tell(request: WriteRequest, outcome: WriteOutcome, holders?: number): void {
    const { requestId } = request;
    if (request.verb === Verb.destroy && request.reason !== undefined)
      encodeEndReply(this.#writer, requestId, outcome, this.#service.mayHaveImport());
    else encodeWriteReply(this.#writer, requestId, outcome, holders);
  }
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
      if (request.replaces) return replace(service, request, request.replaces);
      return service.create(id, request.attributes, request.lifetime);
    case Verb.set:
      if (request.update)
        return service.update(id, request.attributes, request.lifetime, request.update);
      return service.set(id, request.attributes, request.lifetime);
    case Verb.patch:
      return service.patch(id, request.set, request.unset, request);
    case Verb.touch:
      return service.touch(id, request.idleMs);
    case Verb.destroy:
      return end(service, request);
    case Verb.rotate:
      return service.rotate(id, request.newId);
  }
}
