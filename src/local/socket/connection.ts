import type { Socket } from "node:net";
import type { OutputBuffer } from "../protocol/output-buffer.ts";
import { Arrivals } from "./arrivals.ts";
import type { BusyPoll } from "./busy-poll.ts";
import type { ClientRole, Connections, Traffic } from "./connections.ts";
import { LargeTransfers, type TransferQueues } from "./large-transfers.ts";
import { limits } from "./limits.ts";
import type { Drain } from "./recent-keys.ts";
import type { ReplyBurst } from "./reply-burst.ts";
import { ReplyGates } from "./reply-gates.ts";
import type { SocketCounters } from "./socket-counters.ts";
import { readChunks, readWaiting } from "./socket-reader.ts";
import type { Stalls } from "./stalls.ts";
import type { TurnQueue } from "./turn-queue.ts";

export type LogFields = Readonly<Record<string, string | number>>;

/** Parses and runs the requests of one client, and writes their replies to the shared output. */
export interface Protocol {
  readonly input: { readonly unread: number; feed(chunk: Buffer): void };
  /** The bytes of buffered requests and events. */
  readonly heldBytes: number;
  readonly role: ClientRole;
  /** Whether the next request has to wait for a deferred reply. */
  readonly isBlocked: boolean;
  /** Extra log fields for when this client is dropped. */
  readonly logFields?: LogFields;
  /** Writes pending events. It is called before every batch of replies. */
  writeEvents(): void;
  /**
   * Runs the next request, and may parse up to `countMax` ahead. Returns its cost, where a small
   * request costs 1, or 0 if no request can run.
   */
  runNext(countMax: number): number;
  refuse(reason: "clientsTooMany"): void;
  /** Whether the app is probably in the middle of a web request that uses this connection. */
  isMidRequest(drain: Drain): boolean;
  /** Whether the client would silently miss messages while it is disconnected. */
  readonly isSubscribed?: boolean;
  /** Asks the client to disconnect, if the protocol supports that. It is called once. */
  dismiss?(): void;
  /** Whether `release` would undo a request, if its reply may be lost. */
  readonly undoesLostReply?: boolean;
  /** Called when the connection has closed. */
  release(): void;
}

/** What all connections of a server share. */
export interface ConnectionContext {
  /** The shared reply buffer. It is empty whenever no connection's handler is running. */
  readonly output: OutputBuffer;
  readonly counters: SocketCounters;
  readonly busyPoll: BusyPoll;
  readonly connections: Connections;
  readonly turns: TurnQueue;
  readonly burst: ReplyBurst;
  readonly largeTransfers: TransferQueues;
  /** With more clients than this, all wait for their turn and get their replies in a burst. */
  readonly directClientsMax: number;
  readonly requestsPerTurnMax: number;
  readonly unsentBytesMax: number;
  readonly stalledMsMax: number;
  readonly stalls: Stalls;
  /** The monotonic clock of the node. Reading it reports a pause to `stalls`. */
  readonly nowMs: () => number;
  log(event: string, fields: LogFields): void;
}

/** Writes a deferred reply. `wasHeld`: backpressure has delayed it beyond the time it was due. */
export type DeferredReply = (wasHeld: boolean) => void;

/**
 * One client of a local socket, whatever its protocol. The requests of a chunk are served together.
 * Their replies are sent in a few writes, so that the client can process the first while the rest
 * are produced. After a quota of requests, other clients get a turn; see `TurnQueue`.
 *
 * Backpressure: if a client does not read, its requests are not run either, even in the middle of a
 * chunk, since a few bytes can ask for megabytes. If a client closes, everything that it has sent
 * still runs, since a logout may be among it.
 */
export class Connection {
  readonly large: LargeTransfers;
  readonly traffic: Traffic;
  readonly arrivals: Arrivals;
  readonly #socket: Socket;
  readonly #context: ConnectionContext;
  readonly #protocol: Protocol;
  /** `paused`: the client has to read first. `ended`: no further request runs. */
  #state: "open" | "paused" | "ended" = "open";
  #isInputOver = false;
  #isClosed = false;
  #isShuttingDown = false;
  #mayHaveLostReply = false;
  /** Whether the client has closed or reset the connection before the sidecar did. */
  wasClosedByClient = false;
  /** True while requests wait for this connection's next turn. */
  #isYielding = false;
  /** True if the last requests were so costly that the next ones must queue for a turn. */
  #isCostly = false;
  /** The number of outstanding deferred replies, and the ready ones held by backpressure. */
  #deferred = 0;
  readonly #held: DeferredReply[] = [];
  readonly #gates = new ReplyGates();
  /** True while this connection's handler runs and owns the shared output buffer. */
  #isRunning = false;
  /** True while the handler runs new requests, as opposed to writing a deferred reply. */
  #isServing = false;
  /** Since when the client has had unread replies, or Infinity if it has none. */
  behindSinceMs = Number.POSITIVE_INFINITY;
  readonly openedMs = performance.now();
  /** When the client last sent something. */
  heardMs = this.openedMs;
  #dismissedMs: number | undefined;

  constructor(socket: Socket, context: ConnectionContext, speak: (on: Connection) => Protocol) {
    this.#socket = socket;
    this.traffic = socket;
    this.#context = context;
    this.arrivals = new Arrivals(context.stalls, context.nowMs);
    this.large = new LargeTransfers(this, context.largeTransfers, () => this.wake());
    this.#protocol = speak(this);
    readChunks(socket, (chunk) => this.#receive(chunk));
    socket.on("end", () => this.#clientEnded());
    socket.on("drain", () => this.#drained());
    socket.on("timeout", () => this.#timedOut());
    socket.on("error", ({ syscall }: NodeJS.ErrnoException) => {
      this.wasClosedByClient ||= !this.hasEnded;
      // A pool may reset an idle connection, whose replies it has long read.
      this.#mayHaveLostReply ||= syscall === "write" || this.#isBusy();
    });
    socket.on("close", () => this.#closed());
    if (context.connections.isFull) this.#protocol.refuse("clientsTooMany");
  }

  get heldBytes(): number {
    return this.#unsentBytes() + this.#protocol.heldBytes;
  }

  get chargedBytes(): number {
    return Math.max(0, this.heldBytes - this.large.exemptBytes);
  }

  get role(): ClientRole {
    return this.#protocol.role;
  }

  get hasEnded(): boolean {
    return this.#state === "ended";
  }

  /** Whether the client has closed or half-closed the connection. */
  get isInputOver(): boolean {
    return this.#isInputOver;
  }

  /** Whether the connection broke or was closed by either side while a reply was outstanding. */
  get mayHaveLostReply(): boolean {
    return this.#mayHaveLostReply;
  }

  /** Whether the client may have given up a request that has waited since then; see `Arrivals`. */
  isOverdue(sentMs: number): boolean {
    return this.isGivenUp(sentMs) || this.#context.stalls.isOverdue(sentMs, this.#context.nowMs());
  }

  /** Whether that is likely, and not merely possible after a short stall. */
  isGivenUp(sentMs: number): boolean {
    const waitMs = this.wasClosedByClient ? limits.localGivenUpMs : limits.localOverdueMs;
    return this.#context.nowMs() - sentMs >= waitMs;
  }

  /** Returns a function that tells whether this process has stalled since this call. */
  watchForStall(): () => boolean {
    const { stalls, nowMs } = this.#context;
    const { endedMs } = stalls;
    return () => {
      nowMs();
      return stalls.endedMs !== endedMs;
    };
  }

  /** Schedules a turn. Events are not written at once, as one change may concern many clients. */
  wake(): void {
    if (this.#state === "open") this.#context.turns.add(this.#takeTurn);
  }

  /** Announces one later call of `reply`. The connection is kept until then. */
  defer(): void {
    this.#deferred += 1;
  }

  /** Writes a deferred reply now, or when backpressure ends. One turn's replies share a write. */
  reply(write: DeferredReply): void {
    this.#deferred -= 1;
    if (this.#isRunning) write(false);
    else {
      this.#reply(write, false);
      this.wake();
    }
  }

  /** Runs the next requests from within a deferred reply, without waiting for the next turn. */
  runAhead(count: number): void {
    if (this.#isServing) return;
    this.#run(count);
    this.#isRunning = true;
  }

  /** Whether `reply` would write at once. */
  get canReply(): boolean {
    return this.#isRunning || (this.#state === "open" && this.#canBuffer());
  }

  /** Whether a reply waits for peers or for a backing store. */
  get awaitsReply(): boolean {
    return this.#deferred > 0 || this.#gates.isClosed;
  }

  /** Whether the reply to an earlier request is still held back. */
  get holdsReplies(): boolean {
    return this.#gates.isClosed;
  }

  /**
   * Holds back the reply that was just written, and all later ones, until the returned function is
   * called. Requests keep running meanwhile.
   */
  holdReplies(): () => void {
    const gate = this.#gates.close();
    return () => {
      const replies = this.#gates.open(gate);
      if (replies.length === 0) return;
      const socket = this.#socket;
      if (replies.length > 1 && socket.writableCorked === 0) socket.cork();
      if (socket.writable) for (const { bytes, sent } of replies) socket.write(bytes, sent);
      this.#sent();
      if (this.#state === "ended") this.#end();
      else if (this.#state === "paused" && this.#canBuffer()) this.#resume();
    };
  }

  /** Sends what was written and closes. `refusal` is the reason for the log, if there is one. */
  close(refusal?: string): void {
    this.#flush();
    this.#end();
    // Input is still read and dropped. If the socket were closed with unread bytes, the kernel
    // would reset the connection, and the client might see that instead of the reason.
    this.#socket.resume();
    this.#socket.setTimeout(0);
    setTimeout(() => this.#socket.destroy(), limits.localRefusalLingerMs).unref();
    // Excess clients reconnect at once and would flood the log. `stats` warns of them instead.
    if (refusal === undefined || refusal === "clientsTooMany") return;
    this.#context.log("client_refused", { reason: refusal });
  }

  drop(reason: string): void {
    const { connections, counters, log } = this.#context;
    connections.delete(this);
    counters.clientsDropped += 1;
    log("client_dropped", { reason, backlogBytes: this.heldBytes, ...this.#protocol.logFields });
    this.destroy();
  }

  get isSubscribed(): boolean {
    return this.#protocol.isSubscribed === true;
  }

  isMidRequest(drain: Drain): boolean {
    return !this.hasEnded && this.#protocol.isMidRequest(drain);
  }

  /**
   * Closes the connection if its app is between two web requests. A command that races with the
   * close never runs, so it is safe to retry. Not all clients do, so this waits for an idle moment.
   */
  drain(drain: Drain): void {
    if (this.#state !== "open" || this.#protocol.isMidRequest(drain)) return;
    const { begunMs, nowMs } = drain;
    if (this.#protocol.dismiss !== undefined) {
      if (this.#dismissedMs === undefined) this.#protocol.dismiss();
      this.#dismissedMs ??= nowMs;
      if (nowMs < this.#dismissedMs + limits.drainGraceMs) return;
    }
    const { heardMs } = this;
    const isQuiet = nowMs >= heardMs + limits.drainQuietMs;
    if (this.#isBusy() || !(isQuiet || nowMs >= begunMs + limits.drainGraceMs)) return;
    readWaiting(this.#socket, (chunk) => this.#receive(chunk));
    if (this.heardMs === heardMs) this.destroy();
  }

  /** Runs no new request, but answers those that have run: a client might repeat an INCR. */
  shutDown(): void {
    this.#isShuttingDown = true;
    if (this.#deferred === 0 && !this.#gates.isClosed && this.#socket.writableCorked === 0) {
      this.destroy();
      return;
    }
    setTimeout(() => this.destroy(), limits.localShutdownMs).unref();
    this.#inputEnded();
  }

  destroy(): void {
    this.#mayHaveLostReply ||= this.#isBusy();
    this.#socket.destroy();
    this.#end();
  }

  /** Sends the replies that `ReplyBurst` has collected for this connection. */
  sendTaken(replies: Buffer): void {
    if (replies.length > 0 && this.#socket.writable) {
      if (this.#gates.isClosed) this.#gates.add(replies);
      else this.#context.output.sendTaken(replies, this.#socket);
    }
    this.#sent();
    this.#continue(this.#isYielding);
  }

  #unsentBytes(): number {
    return this.#socket.destroyed ? 0 : this.#socket.writableLength + this.#gates.bytes;
  }

  #isBusy(): boolean {
    const isAnswering = this.#deferred > 0 || this.#isYielding || this.#gates.isClosed;
    if (this.large.blocksInput) return true;
    return isAnswering || this.#held.length + this.#unsentBytes() + this.#protocol.input.unread > 0;
  }

  /** A client that has only half-closed would still read the reply to a request that is undone. */
  #withholdUndone(): void {
    if (this.#mayHaveLostReply && this.#protocol.undoesLostReply) this.#socket.destroy();
  }

  #canBuffer(): boolean {
    return this.#unsentBytes() <= this.#context.unsentBytesMax;
  }

  #isBatching(): boolean {
    return this.#context.connections.count > this.#context.directClientsMax;
  }

  #receive(chunk: Buffer): void {
    if (this.#state === "ended") return;
    const { busyPoll, connections, counters } = this.#context;
    const protocol = this.#protocol;
    this.heardMs = performance.now();
    this.arrivals.received(chunk.length);
    const mustWait = this.#state === "paused" || this.#isYielding || protocol.isBlocked;
    protocol.input.feed(chunk);
    if (mustWait) this.#limitInput();
    else if (this.#isCostly || this.#isBatching() || this.#socket.destroyed) this.#continue(true);
    else {
      const before = counters.requests;
      busyPoll.arrived();
      this.#serve();
      busyPoll.served(counters.requests - before);
    }
    const { heldBytes } = protocol;
    if (heldBytes > limits.localUnreadBytesMax) connections.grew(heldBytes);
  }

  readonly #takeTurn = (): void => {
    if (this.#state !== "open") return;
    if (this.#socket.isPaused() && !this.large.blocksInput) this.#resumeInput();
    if (!this.#isBatching()) {
      this.#serve();
      return;
    }
    const { burst, output, requestsPerTurnMax } = this.#context;
    this.#writePending();
    this.#run(requestsPerTurnMax);
    burst.add(this, output.take());
  };

  /** Serves one turn's share of requests, and sends their replies at once. */
  #serve(): void {
    const { counters, requestsPerTurnMax } = this.#context;
    const before = counters.requests;
    const couldBuffer = this.#writePending();
    let cost = 0;
    do {
      cost += this.#run(Math.min(requestsPerTurnMax - cost, limits.localRepliesPerWrite));
      this.#flush();
    } while (couldBuffer && this.#isYielding && cost < requestsPerTurnMax && this.#canBuffer());
    const served = counters.requests - before;
    if (served > 0) this.#isCostly = cost - served > limits.localRepliesPerWrite / 2;
    this.#continue(this.#isYielding);
  }

  /** Runs requests until the budget is spent or the output is full, and returns their cost. */
  #run(budget: number): number {
    const { output, unsentBytesMax } = this.#context;
    const freeBytes = unsentBytesMax - this.#unsentBytes();
    let spent = 0;
    this.#isYielding = true;
    this.#isRunning = this.#isServing = true;
    while (spent < budget && output.position <= freeBytes) {
      const { position } = output;
      const mayRun = this.#state === "open" && !this.#isShuttingDown;
      const cost = mayRun ? this.#protocol.runNext(budget - spent) : 0;
      if (cost === 0 || this.#state !== "open") {
        this.#isYielding = false;
        break;
      }
      spent += cost + Math.floor((output.position - position) / limits.localBytesPerRequest);
    }
    this.#isRunning = this.#isServing = false;
    return spent;
  }

  /** Pauses, yields or ends after replies were sent. `more` means that requests may remain. */
  #continue(more: boolean): void {
    if (this.#state !== "open") return;
    this.#isYielding = more || this.#held.length > 0;
    if (this.large.blocksInput) this.#pauseInput();
    if (!this.#canBuffer()) {
      this.#state = "paused";
      this.#context.counters.clientsPaused += 1;
      this.#pauseInput();
    } else if (this.#isYielding) {
      this.#limitInput();
      this.wake();
    } else if (this.#isInputOver && this.#deferred === 0) this.#end();
  }

  /** Stops reading while much input is buffered. For less, the system calls are not worth it. */
  #limitInput(): void {
    if (this.#protocol.input.unread > limits.localUnreadBytesMax) this.#pauseInput();
  }

  #pauseInput(): void {
    this.arrivals.paused();
    this.#socket.pause();
  }

  #resumeInput(): void {
    this.arrivals.resumed();
    this.#socket.resume();
  }

  /** Writes held replies and events. Returns false if backpressure blocks further requests. */
  #writePending(): boolean {
    if (this.#held.length > 0) for (const write of this.#held.splice(0)) this.#reply(write, true);
    if (!this.#canBuffer()) return false;
    this.#protocol.writeEvents();
    return true;
  }

  /** Writes events first, since a client assumes that a reply follows all earlier events. */
  #reply(write: DeferredReply, wasHeld: boolean): void {
    if (this.#state === "ended") return;
    if (this.#state === "paused" || !this.#canBuffer()) {
      this.#held.push(write);
      return;
    }
    if (this.#socket.writableCorked === 0) this.#socket.cork();
    this.#protocol.writeEvents();
    this.#isRunning = true;
    write(wasHeld);
    this.#isRunning = false;
    this.#send();
  }

  #send(): void {
    const { output } = this.#context;
    if (output.position === 0) return;
    this.#withholdUndone();
    if (this.#gates.isClosed) this.#gates.add(output.written());
    if (this.#socket.writable && !this.#gates.isClosed) output.sendTo(this.#socket);
    else output.clear();
  }

  #flush(): void {
    this.#send();
    this.#sent();
  }

  /** Tracks whether the client has unread replies. The socket's timeout detects a stall. */
  #sent(): void {
    if (this.#socket.writableCorked > 0) this.#socket.uncork();
    const unsentBytes = this.#unsentBytes() - this.#gates.bytes;
    this.large.sent(this.#unsentBytes());
    if (this.#gates.bytes > limits.localUnreadBytesMax)
      this.#context.connections.grew(this.#gates.bytes);
    const wasBehind = this.behindSinceMs !== Number.POSITIVE_INFINITY;
    if (unsentBytes <= 0) {
      if (wasBehind) this.#caughtUp();
      return;
    }
    if (!wasBehind) {
      this.behindSinceMs = performance.now();
      this.#socket.setTimeout(this.#context.stalledMsMax);
    }
    this.#context.connections.grew(unsentBytes);
  }

  #caughtUp(): void {
    this.behindSinceMs = Number.POSITIVE_INFINITY;
    this.#socket.setTimeout(0);
  }

  #timedOut(): void {
    if (this.#unsentBytes() > this.#gates.bytes) this.drop("does not read");
    else this.#caughtUp();
  }

  #drained(): void {
    this.#caughtUp();
    this.large.sent(this.#unsentBytes());
    if (this.#state === "paused") this.#resume();
  }

  #resume(): void {
    this.#state = "open";
    this.#continue(true);
  }

  #clientEnded(): void {
    this.wasClosedByClient ||= !this.hasEnded;
    this.#mayHaveLostReply ||= this.#isBusy();
    this.#withholdUndone();
    this.#inputEnded();
  }

  #inputEnded(): void {
    this.#isInputOver = true;
    this.wake();
  }

  #closed(): void {
    this.#isClosed = true;
    if (this.#state === "paused") this.#state = "open";
    if (this.#state === "ended") this.#end();
    else this.#inputEnded();
  }

  /** Stops running requests. The client counts against the limit until its socket has closed. */
  #end(): void {
    this.#state = "ended";
    this.large.close();
    if (this.#socket.writable && !this.#gates.isClosed) this.#socket.end();
    if (!this.#isClosed) return;
    const { busyPoll, connections, turns } = this.#context;
    turns.delete(this.#takeTurn);
    connections.delete(this);
    if (connections.count === 0) busyPoll.stop();
    this.#protocol.release();
  }
}
