import type { Socket } from "node:net";
import { limits } from "../protocol/limits.ts";
import type { BusyPoll } from "./busy-poll.ts";
import type { ChangeFeed, Subscription } from "./change-feed.ts";
import type { ClientRole, Connections } from "./connections.ts";
import { nameOf, type RefusalReason, Verb } from "./messages.ts";
import type { MsgpackWriter } from "./msgpack-writer.ts";
import { Outflow } from "./outflow.ts";
import { costOf, costOfReply } from "./request-cost.ts";
import type { Caller, LateReply, RequestHandler } from "./request-handler.ts";
import { RequestStream } from "./request-stream.ts";
import type { BadRequest, HelloRequest, Request } from "./requests.ts";
import type { ServerCounters } from "./server-counters.ts";
import type { TurnQueue } from "./turn-queue.ts";
import { commonVersion, type Versions, versionMismatch } from "./versions.ts";

/** The parts that all connections of a server share. */
export interface ConnectionSurroundings {
  readonly handler: RequestHandler;
  readonly feed: ChangeFeed;
  /** The memory for replies. It is empty whenever no connection is at work. */
  readonly writer: MsgpackWriter;
  readonly counters: ServerCounters;
  readonly busyPoll: BusyPoll;
  readonly connections: Connections;
  readonly turns: TurnQueue;
  readonly versions: Versions;
  readonly requestsPerTurnMax: number;
  readonly backlogBytesMax: number;
  readonly backlogMsMax: number;
  readonly helloMsMax: number;
  readonly shortStayMsMax: number;
  log(event: string, fields: Readonly<Record<string, string | number>>): void;
}

type State = "open" | "paused" | "refused";

/**
 * The connection of one app process. The requests of a chunk are served together, and their replies
 * leave in few writes, so that the app works on the first while the others are made. After a share
 * of them, which is smaller if they are large, the other clients have their turn; see `TurnQueue`.
 * Events, and replies that had to wait, leave in one write at the end of the turn. Events come
 * before any later reply, since a client that has the reply believes that it was told of all
 * earlier changes.
 *
 * If a client does not read, its requests are not read either, even in the middle of a chunk: a few
 * bytes of requests can ask for megabytes. It is told nothing more until it has read what waits.
 */
export class ServerConnection implements Caller {
  readonly subscription: Subscription;
  role: ClientRole = "unknown";
  readonly #socket: Socket;
  readonly #surroundings: ConnectionSurroundings;
  readonly #requests: RequestStream;
  readonly #outflow: Outflow;
  #state: State = "open";
  #greeted = false;
  /** Whether it has a reserved place, which must soon be free again. */
  readonly #isShort: boolean;
  /** Sends the waiting replies at the end of this turn. */
  #replying: NodeJS.Immediate | undefined;
  /** Whether the requests that came wait for their turn. */
  #yielding = false;
  /** Whether its last requests were so costly that it waits for its turn from the start. */
  #isCostly = false;
  /** Replies that were due when there was no room for them. */
  #held: LateReply[] = [];
  #lastVerb: Request["verb"] | 0 = 0;
  #timer: NodeJS.Timeout;

  constructor(socket: Socket, surroundings: ConnectionSurroundings) {
    const { connections, counters, feed, handler, helloMsMax } = surroundings;
    this.#socket = socket;
    this.#surroundings = surroundings;
    this.#outflow = new Outflow(socket, surroundings);
    this.#requests = new RequestStream((requests) => {
      if (this.#greeted) handler.prefetch(requests);
    });
    this.subscription = feed.subscribe(() => this.#hasEvents());
    this.#isShort = connections.isNearlyFull;
    this.#timer = setTimeout(() => this.refuse(0, "helloMissing"), helloMsMax).unref();
    socket.on("data", (chunk: Buffer) => this.#receive(chunk));
    // This has to come before the stream's own listener, which ends the other direction as well.
    socket.prependListener("end", () => this.#finish());
    socket.on("drain", () => this.#drained());
    socket.on("timeout", () => this.#stalled());
    socket.on("error", () => {
      counters.connectionsBroken += 1;
    });
    socket.on("close", () => this.#closed());
    if (connections.isFull) this.refuse(0, "clientsTooMany");
  }

  get heldBytes(): number {
    const events = this.subscription.waiting * limits.localEventBytes;
    return this.#socket.writableLength + this.#requests.heldBytes + events;
  }

  get behindSinceMs(): number {
    return this.#outflow.behindSinceMs;
  }

  /** Tells the client why, and leaves it a moment to read that before the connection is cut. */
  refuse(requestId: number, reason: RefusalReason, detail?: string): void {
    this.#surroundings.handler.refuse(requestId, reason, detail);
    this.#state = "refused";
    this.#flush();
    this.#socket.end();
    // Bytes that still come in are read and dropped. If the socket were closed with unread bytes,
    // the kernel would reset the connection, and the client might see that instead of the reason.
    this.#socket.resume();
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#socket.destroy(), limits.localRefusalLingerMs).unref();
    // If there are too many clients they come back at once, and `stats` has a warning of that.
    if (reason !== "clientsTooMany") this.#surroundings.log("client_refused", { reason });
  }

  crowdOut(): void {
    this.#drop("all hold too much");
  }

  end(): void {
    this.#socket.destroy();
  }

  #receive(chunk: Buffer): void {
    if (this.#state === "refused") return;
    this.#requests.feed(chunk);
    if (this.#state !== "open") return;
    if (this.#yielding) this.#pauseIfMuch();
    else if (this.#isCostly) this.#yield();
    else {
      const { busyPoll, counters } = this.#surroundings;
      const before = counters.requests;
      busyPoll.arrived();
      this.#work();
      busyPoll.served(counters.requests - before);
    }
    const { heldBytes } = this.#requests;
    if (heldBytes > limits.localUnreadBytesMax) this.#surroundings.connections.grew(heldBytes);
  }

  /** The client sends no more. What it has sent is served now, since there is no later turn. */
  #finish(): void {
    if (this.#state === "open") this.#work(Number.MAX_SAFE_INTEGER);
  }

  #work(requestsMax = this.#surroundings.requestsPerTurnMax): void {
    const { writer } = this.#surroundings;
    this.#yielding = false;
    this.#tell();
    let turnLeft = requestsMax;
    let served = 0;
    let more = true;
    do {
      const room = this.#outflow.roomBytes;
      const end = turnLeft - Math.min(turnLeft, limits.localRepliesPerWrite);
      while (more && this.#state === "open" && writer.position <= room && turnLeft > end) {
        const request = this.#requests.next(turnLeft - end);
        more = request !== undefined;
        if (request === undefined) break;
        const { position } = writer;
        this.#serve(request);
        served += 1;
        turnLeft -= costOf(request) + costOfReply(writer.position - position);
      }
      if (!more && this.#requests.oversize && this.#state === "open") {
        this.refuse(0, "oversizeFrame");
      }
      this.#flush();
      if (this.#state !== "open") return;
    } while (more && turnLeft > 0 && this.#outflow.hasRoom);
    this.#isCostly = requestsMax - turnLeft - served > limits.localRepliesPerWrite / 2;
    this.#goOn(more);
  }

  /** Writes the waiting replies, then the events. */
  #tell(): void {
    if (this.#held.length > 0) this.#replyHeld();
    // A waiting reply may have left no room for events.
    if (this.#outflow.hasRoom) this.subscription.write(this.#surroundings.writer);
  }

  #goOn(more: boolean): void {
    if (!this.#outflow.hasRoom) this.#pause();
    else if (more || this.#held.length > 0) this.#yield();
  }

  #yield(): void {
    this.#yielding = true;
    this.#pauseIfMuch();
    this.#surroundings.turns.add(this.#takeTurn);
  }

  readonly #takeTurn = (): void => {
    if (this.#state !== "open") return;
    if (this.#socket.isPaused()) this.#socket.resume();
    this.#work();
  };

  readonly #tellNow = (): void => {
    this.#replying = undefined;
    // A paused client is told once there is room.
    if (this.#state !== "open") return;
    this.#tell();
    this.#flush();
    this.#goOn(false);
  };

  /**
   * Events go out in a later turn: one change may concern many clients, who must not keep others
   * waiting.
   */
  #hasEvents(): void {
    if (this.#state === "open") this.#surroundings.turns.add(this.#tellNow);
  }

  /** Stops reading from the client if much waits for it. For a little that is not worth it. */
  #pauseIfMuch(): void {
    if (this.#requests.unread > limits.localUnreadBytesMax) this.#socket.pause();
  }

  #serve(request: Request | BadRequest): void {
    this.#surroundings.counters.requests += 1;
    this.#lastVerb = request.verb;
    if (this.role !== "app") {
      if ("id" in request) this.role = "app";
      else if (request.verb === Verb.stats) this.role = "monitor";
    }
    if (request.verb !== 0 && this.#greeted && request.verb !== Verb.hello) {
      this.#surroundings.handler.handle(request, this);
    } else this.#serveUnusual(request);
  }

  /** A reply had to wait for peers. It is made now, and leaves at the end of this turn. */
  later(write: LateReply): void {
    this.#reply(write, false);
  }

  #reply(write: LateReply, wasHeld: boolean): void {
    if (this.#state === "refused" || this.#socket.destroyed) return;
    if (this.#state === "paused" || !this.#outflow.hasRoom) {
      this.#held.push(write);
      return;
    }
    const { writer } = this.#surroundings;
    if (this.#socket.writableCorked === 0) this.#socket.cork();
    this.subscription.write(writer);
    write(wasHeld);
    this.#outflow.send(writer);
    this.#replying ??= setImmediate(this.#tellNow);
  }

  #replyHeld(): void {
    for (const write of this.#held.splice(0)) this.#reply(write, true);
  }

  #serveUnusual(request: Request | BadRequest): void {
    const { handler } = this.#surroundings;
    const { requestId } = request;
    if (request.verb === 0 && request.reason === "malformedFrame") {
      this.refuse(requestId, request.reason);
    } else if (request.verb === Verb.hello) this.#greet(request);
    else if (!this.#greeted) this.refuse(requestId, "helloMissing");
    else if (request.verb === 0) handler.refuse(requestId, request.reason);
  }

  #greet({ requestId, versions }: HelloRequest): void {
    const { handler, shortStayMsMax, versions: own } = this.#surroundings;
    const version = commonVersion(own, versions);
    if (version === undefined) {
      this.refuse(requestId, "versionUnknown", versionMismatch(own, versions));
      return;
    }
    this.#greeted = true;
    clearTimeout(this.#timer);
    if (this.#isShort) {
      this.#timer = setTimeout(() => this.refuse(0, "clientsTooMany"), shortStayMsMax).unref();
    }
    handler.greet(requestId, version);
  }

  #flush(): void {
    this.#outflow.flush(this.#surroundings.writer);
  }

  /** Nothing has come or gone for long. */
  #stalled(): void {
    if (this.#state === "refused") return;
    if (this.#socket.writableLength > 0) this.#drop("does not read");
    else this.#outflow.caughtUp();
  }

  #drop(reason: string): void {
    const { connections, counters, log } = this.#surroundings;
    connections.delete(this);
    counters.clientsDropped += 1;
    const lastAsked = nameOf(this.#lastVerb);
    log("client_dropped", { reason, backlogBytes: this.heldBytes, lastAsked });
    this.#socket.destroy();
  }

  #pause(): void {
    this.#state = "paused";
    this.#surroundings.counters.clientsPaused += 1;
    this.#socket.pause();
  }

  #drained(): void {
    this.#outflow.caughtUp();
    if (this.#state !== "paused") return;
    this.#state = "open";
    this.#socket.resume();
    this.#work();
  }

  #closed(): void {
    clearTimeout(this.#timer);
    clearImmediate(this.#replying);
    const { busyPoll, connections, turns } = this.#surroundings;
    turns.delete(this.#takeTurn);
    turns.delete(this.#tellNow);
    connections.delete(this);
    if (connections.count === 0) busyPoll.stop();
    this.subscription.close();
  }
}
