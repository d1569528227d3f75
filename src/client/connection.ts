import { connect, type Socket } from "node:net";
import { scheduler } from "node:timers/promises";
import { backOffMs } from "../base/back-off.ts";
import { showValue } from "../base/shown-text.ts";
import { expandPath, pathFault } from "../files/typed-path.ts";
import { FrameSplitter } from "../local/protocol/framing.ts";
import { limits as frameLimits } from "../local/protocol/limits.ts";
import { operatorFeature, storesFeature, updateFeature, Verb } from "../local/protocol/messages.ts";
import { MsgpackReader } from "../local/protocol/msgpack-reader.ts";
import { MsgpackWriter } from "../local/protocol/msgpack-writer.ts";
import {
  decodeNilReply,
  decodeReplyHead,
  decodeReportReply,
} from "../local/protocol/reply-codec.ts";
import { encodeFlat, encodeHello, type Single } from "../local/protocol/request-encoder.ts";
import { clientVersions, commonVersion, versionMismatch } from "../local/protocol/versions.ts";
import { connectFailure } from "../local/socket/connect-failure.ts";
import { isProjectSocket } from "../local/socket/project-files.ts";
import { clientSocketPath } from "../local/socket/socket-path.ts";
import { limits as protocolLimits } from "../protocol/limits.ts";
import {
  closedError,
  errorOfReply,
  invalid,
  malformedReply,
  SessioncastError,
  timedOut,
  unavailable,
} from "./errors.ts";
import { limits } from "./limits.ts";
import {
  helloRequestId,
  type Overtime,
  PendingRequests,
  trackRequestId,
} from "./pending-requests.ts";
import { testSidecars } from "./test-sidecars.ts";
import { unpackReport } from "./values.ts";

export type ConnectionEvent = "connect" | "disconnect";

export interface ConnectionOptions {
  /** If undefined, the default paths are searched before each attempt. */
  readonly path: string | undefined;
  readonly timeoutMs: number;
  /** Whether requests fail at once after a timeout, until the sidecar answers again. */
  readonly failsFast?: boolean;
  /** Whether an operator's command makes the requests. Each connection tells its sidecar so. */
  readonly isOperator?: boolean;
  /** For how many of the sessions that were read the sidecar reports changes. 0 turns it off. */
  readonly trackCountMax?: number;
  /** The sidecar has answered the greeting, or the connection broke, or the first attempt has failed. */
  changed?(event: ConnectionEvent): void;
  /** Passes on the events of a watch, or under `trackRequestId` the sessions that have changed. */
  event?(requestId: number, reader: MsgpackReader): void;
}

export type Encode = (writer: MsgpackWriter, requestId: number) => void;

export function flatRequest(verb: Verb, ...values: readonly Single[]): Encode {
  return (writer, requestId) => encodeFlat(writer, requestId, verb, ...values);
}

/** One attempt to connect, and the connection that results from it. */
interface Link {
  socket: Socket;
  readonly path: string;
  readonly splitter: FrameSplitter;
  /** The timeout. It restarts with the greeting, since the app may have been busy until then. */
  readonly timer: NodeJS.Timeout;
  /** The timer for the next try within this attempt. */
  retryTimer: NodeJS.Timeout | undefined;
  /** The time of the last read, and when the first request that has timed out since was sent. */
  readMs: number;
  unansweredMs: number;
  /** Until then the sidecar may hold reads, since it was not ready at its greeting. */
  holdsUntilMs: number;
  stage: "connecting" | "greeting" | "ready";
  /** Whether the sidecar has said that it stops. */
  isEnding: boolean;
  /** The error of the last try, if nobody listened. */
  goneCode?: string | undefined;
}

/**
 * The connection to the sidecar. A request is sent at once if no other is pending, and otherwise in
 * one write with the others of its turn. Replies come in any order.
 *
 * Requests are not queued through an outage: without a connection, a request starts one attempt and
 * fails if that does. After a break the client reconnects in the background. It sends requests only
 * once the sidecar has answered the greeting, since a paused sidecar would run them long after they
 * have timed out.
 *
 * A sidecar that stops says so. New requests are then postponed until the earlier ones are
 * answered, and go to a new connection, so none crosses the close. Where a supervisor holds the
 * socket, that connection waits for the next sidecar, for longer than the usual timeout.
 */
export class Connection {
  readonly #options: ConnectionOptions;
  readonly #writer = new MsgpackWriter();
  readonly #reader = new MsgpackReader();
  readonly #pending: PendingRequests;
  readonly #waiters: { resolve(): void; reject(error: SessioncastError): void }[] = [];
  /** The receive buffer. Each read overwrites it. */
  readonly #incoming = Buffer.allocUnsafeSlow(limits.clientReadBytes);
  /**
   * When the last answered request was sent, by `performance.now`. All changes up to then were
   * reported before its answer. The time of reading would prove nothing, as the app may be busy.
   */
  #heardMs = Number.NEGATIVE_INFINITY;
  /** The requests that were made after the sidecar said that it stops. */
  readonly #postponed: (() => void)[] = [];
  /** Until then, a socket that accepts but does not greet is assumed to be held for a restart. */
  #restartUntilMs = 0;
  #link: Link | undefined;
  /** Set while requests fail at once; see `failsFast`. */
  #stallError: (() => SessioncastError) | undefined;
  #closed = false;
  #hasStoreVerbs = false;
  #flushDue = false;
  /** Requests that were encoded since the last write. */
  #unflushed = 0;
  /** The last event that listeners got, if any. */
  #announced: ConnectionEvent | undefined;
  #failures = 0;
  #reconnectTimer: NodeJS.Timeout | undefined;
  #pingTimer: NodeJS.Timeout | undefined;
  #holders = 0;
  readonly #socketAtCreation = process.env.SESSIONCAST_SOCKET;

  constructor(options: ConnectionOptions) {
    this.#options = { ...options, path: socketOption(options.path) };
    this.#pending = new PendingRequests(
      options.timeoutMs,
      () => {
        this.#holdProcess();
        if (this.#link?.isEnding) process.nextTick(() => this.#moveOn());
      },
      (sentMs) => this.#expired(sentMs),
    );
  }

  /** Returns a connection that rejects every request. */
  static closed(): Connection {
    const connection = new Connection({ path: "/", timeoutMs: 1 });
    connection.close();
    return connection;
  }

  /** Whether the last answer is so old that the near cache may have missed changes. */
  get silent(): boolean {
    return performance.now() - this.#heardMs > limits.nearCacheSilenceMsMax;
  }

  get isReady(): boolean {
    return this.#link?.stage === "ready";
  }

  get hasStoreVerbs(): boolean | "unknown" {
    return this.isReady && !this.#link?.isEnding ? this.#hasStoreVerbs : "unknown";
  }

  /** Whether no caller waits for an answer or for the connection. */
  get isIdle(): boolean {
    return this.#pending.size + this.#waiters.length + this.#postponed.length === 0;
  }

  /**
   * `encode` must write one frame and must not throw; `decode` may, and the request rejects.
   * `overtime` may extend the timeout. No request is ever sent twice.
   */
  request<T>(
    encode: Encode,
    decode: (reader: MsgpackReader) => T,
    overtime?: Overtime,
  ): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.#closed) throw closedError();
      if (this.#stallError !== undefined) {
        // One turn lets a greeting be read, also if the app retries in a loop.
        setImmediate(() => {
          if (this.#stallError !== undefined) reject(this.#stallError());
          else this.request(encode, decode, overtime).then(resolve, reject);
        });
        return;
      }
      if (this.#link?.isEnding) {
        this.#postponed.push(() => this.request(encode, decode, overtime).then(resolve, reject));
        return;
      }
      const unsent = this.#writer.position + (this.#link?.socket.writableLength ?? 0);
      if (unsent > limits.clientBacklogBytesMax)
        throw unavailable("the sidecar is not reading requests fast enough");
      const requestId = this.#pending.add(decode, resolve, reject, overtime);
      if (this.#write(encode, requestId)) this.#send();
    });
  }

  /**
   * Sends a write that the sidecar answers when its peers have it. That can take seconds, as behind a
   * large session, and must not fail the write. So the write times out as usual only if the sidecar
   * is silent. While the write waits, pings give the sidecar something to answer.
   */
  requestConfirmed<T>(encode: Encode, decode: (reader: MsgpackReader) => T): Promise<T> {
    if (this.#pingTimer === undefined) this.#pingSoon();
    return this.request(encode, decode, this.#overtimeIfHeard);
  }

  readonly #overtimeIfHeard: Overtime = (sentMs) =>
    (this.#link?.readMs ?? 0) > sentMs ? limits.confirmedWriteMsMax : 0;

  /** Sends a read. It outwaits the hold of a starting sidecar that answers the pings meanwhile. */
  requestRead<T>(encode: Encode, decode: (reader: MsgpackReader) => T): Promise<T> {
    return this.request(encode, decode, this.#overtimeIfHeld);
  }

  readonly #overtimeIfHeld: Overtime = (sentMs) =>
    Math.min(this.#overtimeIfHeard(sentMs), this.#holdLeftMs());

  #holdLeftMs(): number {
    return Math.ceil((this.#link?.holdsUntilMs ?? 0) - performance.now());
  }

  #pingSoon(): void {
    const delayMs = this.#options.timeoutMs / limits.pingsPerTimeout;
    this.#pingTimer = setTimeout(() => void this.#pingIfWaiting(), delayMs).unref();
  }

  async #pingIfWaiting(): Promise<void> {
    // A ping that fails needs no report: the requests that wait fail too.
    if (this.#pending.size > 0 && this.isReady)
      await this.request(flatRequest(Verb.ping), decodeNilReply).catch(() => {});
    if (this.#pending.size > 0 || this.#postponed.length > 0 || this.#holdLeftMs() > 0)
      this.#pingSoon();
    else this.#pingTimer = undefined;
  }

  /** Encodes a request. Returns false if it has rejected it, since it would close the connection. */
  #write(encode: Encode, requestId: number): boolean {
    const start = this.#writer.position;
    encode(this.#writer, requestId);
    const bytes = this.#writer.position - start;
    const bytesMax = frameLimits.localFrameBytesMax;
    if (bytes <= bytesMax) return true;
    this.#writer.truncate(start);
    const message = `the request exceeds the limit of ${bytesMax} bytes`;
    this.#pending.take(requestId)?.reject(new SessioncastError("SESSIONCAST_TOO_LARGE", message));
    return false;
  }

  /** Resolves when there is a connection, and starts one attempt when there is none. */
  ready(): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#closed) throw closedError();
      if (this.isReady) return resolve();
      this.#waiters.push({ resolve, reject });
      if (this.#link === undefined) this.#open();
      this.#holdProcess();
    });
  }

  /** Keeps the process alive, also while there is no connection, until `release` is called. */
  hold(): void {
    this.#holders += 1;
    this.#holdProcess();
  }

  release(): void {
    this.#holders -= 1;
    this.#holdProcess();
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    testSidecars().listeners.delete(this.#followTestSidecar);
    this.#endReconnecting();
    // A logout that the app has not awaited must not depend on whether another request was pending.
    this.#flush();
    this.#drop(closedError);
    if (this.#announced === "connect") this.#announce("disconnect");
    this.#resumePostponed();
  }

  #send(): void {
    const isAlone = this.#pending.size === 1;
    if (this.#link === undefined) this.#open();
    else if (this.#link.stage === "ready") {
      // As in Nagle's algorithm (RFC 896), requests are batched only while another is pending.
      if (isAlone) this.#flush();
      else this.#flushSoon();
    }
    if (isAlone) this.#holdProcess();
  }

  /**
   * Flushes when all sockets have been read, since each HTTP request comes in a callback of its own. A
   * full batch leaves at once, so that the sidecar can begin.
   */
  #flushSoon(): void {
    this.#unflushed += 1;
    if (this.#unflushed >= limits.clientRequestsPerWrite) this.#flush();
    else if (!this.#flushDue) {
      this.#flushDue = true;
      // This is `setImmediate`, but the fake timers of an app's test leave it alone.
      void scheduler.yield().then(this.#flushDueNow);
    }
  }

  readonly #flushDueNow = (): void => {
    this.#flushDue = false;
    this.#flush();
  };

  #flush(): void {
    this.#pending.restartLast(this.#unflushed);
    this.#unflushed = 0;
    const link = this.#link;
    if (link === undefined || link.stage !== "ready" || this.#writer.position === 0) return;
    this.#writer.sendTo(link.socket);
  }

  #open(): void {
    this.#endReconnecting();
    if (this.#options.path === undefined) testSidecars().listeners.add(this.#followTestSidecar);
    const path = this.#options.path ?? clientSocketPath();
    const noAnswer = () => unavailable(connectFailure(path, link.goneCode));
    // After the app has blocked the process, what the sidecar has done meanwhile is read first.
    const judge = (stage: Link["stage"]) => {
      if (this.#link !== link || link.stage !== stage) return;
      if (performance.now() < this.#restartUntilMs) timer.refresh();
      else this.#giveUp(link, noAnswer);
    };
    const timer = setTimeout(() => setImmediate(judge, link.stage), this.#options.timeoutMs);
    timer.unref();
    const splitter = new FrameSplitter(frameLimits.localFrameBytesMax);
    const socket = this.#connect(path);
    const link: Link = {
      socket,
      path,
      splitter,
      timer,
      retryTimer: undefined,
      readMs: 0,
      unansweredMs: 0,
      holdsUntilMs: 0,
      stage: "connecting",
      isEnding: false,
    };
    this.#link = link;
    this.#listen(link);
  }

  /** Tests may run at the same time, so a client stays with a running sidecar that it was made for. */
  readonly #followTestSidecar = (): void => {
    const link = this.#link;
    if (link === undefined || link.path === clientSocketPath()) return;
    if (link.path === this.#socketAtCreation && testSidecars().running.has(link.path)) return;
    this.#fail(link, () => unavailable("a test sidecar has started or stopped"));
  };

  /** Connects with one reused receive buffer. That is safe, since no decoder keeps a view of it. */
  #connect(path: string): Socket {
    const callback = (bytes: number) => {
      const link = this.#link;
      if (link?.socket === socket) this.#receive(link, bytes);
      return true;
    };
    const socket = connect({ path, onread: { buffer: this.#incoming, callback } });
    return socket;
  }

  #listen(link: Link): void {
    const { socket } = link;
    socket.on("connect", () => {
      link.stage = "greeting";
      link.goneCode = undefined;
      link.timer.refresh();
      const greeting = new MsgpackWriter(64);
      encodeHello(greeting, helloRequestId);
      // Tracking is requested with the greeting, so that it covers the first read.
      const { trackCountMax = 0 } = this.#options;
      if (trackCountMax > 0) encodeFlat(greeting, trackRequestId, Verb.track, trackCountMax);
      socket.write(greeting.written());
    });
    let cause: NodeJS.ErrnoException | undefined;
    socket.on("error", (error) => {
      cause = error;
    });
    socket.on("close", () => {
      if (this.#link !== link) return;
      if (link.stage === "ready") {
        this.#expectRestart();
        this.#fail(link, () => unavailable("the connection to the sidecar broke", cause));
      } else if (link.stage === "connecting" && this.#mayAcceptSoon(link, cause?.code))
        this.#queueAgain(link);
      else this.#fail(link, () => unavailable(connectFailure(link.path, cause?.code), cause));
    });
    this.#holdProcess();
  }

  /**
   * A Unix socket fails with EAGAIN if its accept queue is full, where TCP would wait. No supervisor
   * holds the socket of `--persist` during a restart, so a store outwaits that like a stall.
   */
  #mayAcceptSoon(link: Link, code: string | undefined): boolean {
    const isGone = code === "ENOENT" || code === "ECONNREFUSED";
    link.goneCode = isGone ? code : undefined;
    return isGone ? !!this.#options.failsFast && isProjectSocket(link.path) : code === "EAGAIN";
  }

  /** The timeout of the attempt keeps running. */
  #queueAgain(link: Link): void {
    link.retryTimer = setTimeout(() => {
      link.retryTimer = undefined;
      link.socket = this.#connect(link.path);
      this.#listen(link);
    }, limits.clientReconnectMsMin);
    this.#holdProcess();
  }

  #receive(link: Link, bytes: number): void {
    link.readMs = performance.now();
    link.splitter.feed(this.#incoming, bytes);
    while (this.#link === link && link.splitter.next()) {
      const { buffer, start, end } = link.splitter;
      this.#reader.reset(buffer, start, end);
      const head = decodeReplyHead(this.#reader);
      if (head === undefined) this.#fail(link, malformedReply);
      else if (head.isEvent) this.#tell(link, head.requestId);
      else if (head.requestId > trackRequestId) this.#settle(head.requestId, head.error);
      else if (head.error !== undefined) this.#refused(link, head.error);
      else if (head.requestId === helloRequestId) this.#greeted(link);
    }
    if (link.splitter.oversize) this.#fail(link, malformedReply);
  }

  #tell(link: Link, requestId: number): void {
    if (requestId === helloRequestId) {
      link.isEnding = true;
      process.nextTick(() => this.#moveOn());
      return;
    }
    this.#options.event?.(requestId, this.#reader);
    if (!this.#reader.finished) this.#fail(link, malformedReply);
  }

  /** Leaves a sidecar that stops, once it has answered everything. */
  #moveOn(): void {
    const link = this.#link;
    if (!link?.isEnding || this.#pending.size > 0) return;
    this.#expectRestart();
    this.#fail(link, () => unavailable("the sidecar has stopped"));
  }

  #expectRestart(): void {
    this.#restartUntilMs = performance.now() + limits.clientRestartMsMax;
  }

  /** The sidecar does not want this connection and is about to end it. */
  #refused(link: Link, error: { code: string; message: string }): void {
    this.#fail(link, () => errorOfReply(error));
  }

  #settle(requestId: number, error: { code: string; message: string } | undefined): void {
    // An unknown id belongs to a request that has timed out.
    const request = this.#pending.take(requestId);
    if (request === undefined) return;
    this.#heardMs = Math.max(this.#heardMs, request.deadlineMs - this.#options.timeoutMs);
    if (error !== undefined) {
      request.reject(errorOfReply(error));
      return;
    }
    try {
      const result = request.decode(this.#reader);
      if (this.#reader.finished) request.resolve(result);
      else request.reject(malformedReply());
    } catch (cause) {
      request.reject(cause instanceof SessioncastError ? cause : malformedReply());
    }
  }

  /**
   * Drops the connection to a sidecar that owes an answer and has long been silent. A short silence
   * is normal while it asks its peers about the only session that was requested.
   */
  #expired(sentMs: number): void {
    const link = this.#link;
    if (link?.stage !== "ready" || link.readMs > sentMs) return;
    if (link.unansweredMs < link.readMs) link.unansweredMs = sentMs;
    if (performance.now() - link.unansweredMs <= protocolLimits.fetchMsMax) return;
    this.#giveUp(link, () => timedOut(this.#options.timeoutMs));
  }

  /** Leaves a silent sidecar. While requests fail at once, a greeting always waits for its return. */
  #giveUp(link: Link, error: () => SessioncastError): void {
    this.#fail(link, error);
    if (!this.#options.failsFast) return;
    this.#stallError = () => unavailable(connectFailure(link.path, link.goneCode));
    if (this.#link === undefined) this.#open();
  }

  #greeted(link: Link): void {
    if (link.stage === "ready") return;
    const greeting = unpackReport(decodeReportReply(this.#reader));
    const features: unknown[] = Array.isArray(greeting?.features) ? greeting.features : [];
    const mismatch = this.#mismatchOf(greeting) ?? tooOldError(features);
    if (mismatch !== undefined) {
      this.#fail(link, () => mismatch);
      return;
    }
    if (this.#options.isOperator && features.includes(operatorFeature)) {
      // This precedes the requests that wait. Its reply is ignored, like that to tracking.
      const writer = new MsgpackWriter();
      encodeFlat(writer, trackRequestId, Verb.operator);
      link.socket.write(writer.written());
    }
    if (greeting?.state !== "ready") {
      link.holdsUntilMs = performance.now() + limits.heldReadMsMax;
      if (this.#pingTimer === undefined) this.#pingSoon();
    }
    this.#hasStoreVerbs = features.includes(storesFeature);
    link.stage = "ready";
    this.#restartUntilMs = 0;
    this.#stallError = undefined;
    clearTimeout(link.timer);
    this.#pending.start();
    this.#failures = 0;
    this.#flush();
    for (const waiter of this.#waiters.splice(0)) waiter.resolve();
    this.#holdProcess();
    this.#announce("connect");
  }

  /** Returns an error if the sidecar has chosen a protocol version that this client cannot use. */
  #mismatchOf(greeting: Record<string, unknown> | undefined): SessioncastError | undefined {
    const chosen = greeting?.protocol;
    if (typeof chosen !== "number" || !this.#reader.finished) return malformedReply();
    const its = { lowest: chosen, highest: chosen };
    if (commonVersion(its, clientVersions) !== undefined) return undefined;
    return new SessioncastError("SESSIONCAST_PROTOCOL", versionMismatch(its, clientVersions));
  }

  #fail(link: Link, error: () => SessioncastError): void {
    if (this.#link !== link) return;
    this.#drop(error);
    const { clientReconnectMsMin, clientReconnectMsMax } = limits;
    const delayMs = backOffMs(clientReconnectMsMin, this.#failures++, clientReconnectMsMax);
    // The delay varies between half and all of it, so that the apps of a host do not return at
    // once.
    const jitteredMs = delayMs * (0.5 + Math.random() / 2);
    this.#reconnectTimer = setTimeout(() => this.#open(), jitteredMs);
    this.#holdProcess();
    this.#announce("disconnect");
    this.#resumePostponed();
  }

  #resumePostponed(): void {
    for (const request of this.#postponed.splice(0)) request();
  }

  /** Forgets the timer too, so that `#holdProcess` does not touch it any more. */
  #endReconnecting(): void {
    clearTimeout(this.#reconnectTimer);
    this.#reconnectTimer = undefined;
  }

  /** Closes the connection or ends the attempt, and rejects all that waited for it. */
  #drop(error: () => SessioncastError): void {
    const link = this.#link;
    this.#link = undefined;
    this.#stallError = undefined;
    if (link !== undefined) {
      clearTimeout(link.timer);
      clearTimeout(link.retryTimer);
      link.socket.destroy();
    }
    this.#writer.renew();
    for (const waiter of this.#waiters.splice(0)) waiter.reject(error());
    this.#pending.rejectAll(error);
  }

  #announce(state: ConnectionEvent): void {
    if (this.#announced === state) return;
    this.#announced = state;
    this.#options.changed?.(state);
  }

  /** An app may end with its connection open, but not while it waits for answers or events. */
  #holdProcess(): void {
    const holder = this.#link ? (this.#link.retryTimer ?? this.#link.socket) : this.#reconnectTimer;
    if (this.#pending.size > 0 || this.#waiters.length > 0 || this.#holders > 0) holder?.ref();
    else holder?.unref();
  }
}

/**
 * Returns the path that the option names. Without one, each attempt to connect looks for the
 * socket. Throws if the option, or else SESSIONCAST_SOCKET, is an invalid path.
 */
function socketOption(socket: string | undefined): string | undefined {
  const path = expandPath(socket || process.env.SESSIONCAST_SOCKET || "");
  const fault = pathFault(path);
  if (fault === undefined) return socket ? path : undefined;
  const name = socket ? "socket" : "SESSIONCAST_SOCKET";
  throw invalid(`${name} is ${showValue(path)}, which ${fault}: write the whole path as it is`);
}

/** A sidecar before 0.12.0 has the same version of the protocol, but lacks verbs and options. */
function tooOldError(features: readonly unknown[]): SessioncastError | undefined {
  if (features.includes(updateFeature)) return undefined;
  const message =
    "the sidecar is older than 0.12.0, and so too old for this client: upgrade the sidecar";
  return new SessioncastError("SESSIONCAST_PROTOCOL", message);
}
