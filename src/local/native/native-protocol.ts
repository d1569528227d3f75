import type { NamedValue } from "../../core/commands/commands.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { encodeWatchEvents } from "../protocol/event-codec.ts";
import { nameOf, type RefusalReason, Verb } from "../protocol/messages.ts";
import type { MsgpackWriter } from "../protocol/msgpack-writer.ts";
import type { BadRequest, HelloRequest, Request } from "../protocol/requests.ts";
import { commonVersion, type Versions, versionMismatch } from "../protocol/versions.ts";
import type { SessionService } from "../service.ts";
import type { Connection, LogFields, Protocol } from "../socket/connection.ts";
import type { ClientRole } from "../socket/connections.ts";
import { limits as socketLimits } from "../socket/limits.ts";
import { type Drain, type KeyKinds, RecentKeys } from "../socket/recent-keys.ts";
import type { Caller } from "./caller.ts";
import { type ChangeFeed, Subscription } from "./change-feed.ts";
import { limits } from "./limits.ts";
import { OwnerTurns } from "./owner-turns.ts";
import type { RequestHandler } from "./request-handler.ts";
import { RequestStream } from "./request-stream.ts";
import type { ServerCounters } from "./server-counters.ts";

/** What all clients of a server share. */
export interface NativeContext {
  readonly service: SessionService;
  readonly handler: RequestHandler;
  readonly feed: ChangeFeed;
  readonly writer: MsgpackWriter;
  readonly counters: ServerCounters;
  readonly versions: Versions;
  readonly requestBytesMax: number;
  readonly keyKinds: KeyKinds;
}

/** The local protocol on one connection: a handshake, and then requests with ids. */
export class NativeProtocol implements Protocol, Caller {
  readonly connection: Connection;
  readonly subscription: Subscription;
  readonly input: RequestStream;
  readonly listTurns = new OwnerTurns();
  readonly logoutTurns = new OwnerTurns();
  waitingBytes = 0;
  awaitsLargeTurn = false;
  isOperator = false;
  role: ClientRole = "unknown";
  readonly #context: NativeContext;
  readonly #isReserved: boolean;
  readonly #recentKeys = new RecentKeys();
  #isGreeted = false;
  #helloId = 0;
  /** The number of large requests whose turns have ended; see `LargeTransfers`. */
  #largeRequestsEnded = 0;
  /** Whether the client is yet to be told that the sidecar stops. */
  #owesNotice = false;
  #lastVerb: Request["verb"] | 0 = 0;
  #timer: NodeJS.Timeout;

  /** `isReserved`: the client has a place for operators' commands, and must soon give it back. */
  constructor(connection: Connection, context: NativeContext, isReserved: boolean) {
    this.connection = connection;
    this.#context = context;
    this.#isReserved = isReserved;
    this.input = new RequestStream(() => context.service.beginBatch(), context.requestBytesMax);
    this.subscription = new Subscription(context.feed, () => connection.wake());
    this.#timer = setTimeout(() => this.refuse("helloMissing"), limits.localHelloMsMax).unref();
  }

  /** Replies name their requests, so later ones may pass those that wait, up to a limit. */
  get isBlocked(): boolean {
    return this.waitingBytes > limits.localWaitingBytesMax || this.awaitsLargeTurn;
  }

  get heldBytes(): number {
    const eventBytes = this.subscription.waiting * socketLimits.localEventBytes;
    return this.input.heldBytes + this.waitingBytes + eventBytes;
  }

  get logFields(): LogFields {
    return { lastAsked: nameOf(this.#lastVerb) };
  }

  writeEvents(): void {
    this.subscription.write(this.#context.writer);
    if (!this.#owesNotice || !this.#isGreeted) return;
    this.#owesNotice = false;
    encodeWatchEvents(this.#context.writer, this.#helloId, []);
  }

  isMidRequest(drain: Drain): boolean {
    return this.#recentKeys.isMidRequest(this.#context.keyKinds, drain, 0);
  }

  dismiss(): void {
    this.#owesNotice = true;
    this.connection.wake();
  }

  runNext(countMax: number): number {
    if (this.isBlocked) return 0;
    const request = this.input.next(countMax);
    if (request === undefined) {
      if (this.input.oversize) this.refuse("oversizeFrame");
      else this.#takeLargeTurns();
      return 0;
    }
    this.#context.counters.requests += 1;
    this.connection.arrivals.begin(this.input.offset);
    this.#lastVerb = request.verb;
    if ("id" in request) {
      this.role = "app";
      this.#recentKeys.note(request.id, request.verb !== Verb.get, this.connection.heardMs);
    } else if (this.role !== "app" && request.verb === Verb.stats) this.role = "monitor";
    if (request.verb !== 0 && this.#isGreeted && request.verb !== Verb.hello) {
      this.#context.handler.handle(request, this);
    } else this.#runUnusual(request);
    return costOf(request);
  }

  refuse(reason: RefusalReason, requestId = 0, detail?: string): void {
    clearTimeout(this.#timer);
    this.#context.handler.refuse(requestId, reason, detail);
    this.connection.close(reason);
  }

  release(): void {
    clearTimeout(this.#timer);
    this.subscription.close();
  }

  /** All whole requests have been handled, but a large one may still wait for peers. */
  #takeLargeTurns(): void {
    const { large } = this.connection;
    const { largeRequests, awaitedBytes } = this.input;
    const { smallRecordBytesMax } = protocolLimits;
    if (largeRequests > this.#largeRequestsEnded && this.waitingBytes <= smallRecordBytesMax) {
      this.#largeRequestsEnded = largeRequests;
      large.requestEnded();
    }
    if (awaitedBytes > smallRecordBytesMax) large.requestBegun();
  }

  #runUnusual(request: Request | BadRequest): void {
    const { requestId } = request;
    if (request.verb === 0 && request.reason === "malformedFrame") {
      this.refuse(request.reason, requestId);
    } else if (request.verb === Verb.hello) this.#greet(request);
    else if (!this.#isGreeted) this.refuse("helloMissing", requestId);
    else if (request.verb === 0) this.#context.handler.refuse(requestId, request.reason);
  }

  #greet({ requestId, versions }: HelloRequest): void {
    const { handler, versions: own } = this.#context;
    const version = commonVersion(own, versions);
    if (version === undefined) {
      this.refuse("versionUnknown", requestId, versionMismatch(own, versions));
      return;
    }
    this.#isGreeted = true;
    this.#helloId = requestId;
    if (this.#owesNotice) this.connection.wake();
    clearTimeout(this.#timer);
    if (this.#isReserved) {
      const { localShortStayMsMax } = socketLimits;
      this.#timer = setTimeout(() => this.refuse("clientsTooMany"), localShortStayMsMax).unref();
    }
    handler.greet(requestId, version);
  }
}

function costOf(request: Request | BadRequest): number {
  if (request.verb === Verb.patch) return costOfWrite(request.set, request.unset.length);
  const isWhole = request.verb === Verb.create || request.verb === Verb.set;
  return isWhole ? costOfWrite(request.attributes, 0) : 1;
}

function costOfWrite(values: readonly NamedValue[], removals: number): number {
  let bytes = 0;
  for (const { value } of values) bytes += value.length;
  const attributes = (values.length + removals) / socketLimits.localAttributesPerRequest;
  return 1 + Math.floor(attributes + bytes / socketLimits.localBytesPerRequest);
}
