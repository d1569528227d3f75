import type { Socket } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import type { OperatorError } from "../../base/operator-error.ts";
import type { OutputBuffer } from "../protocol/output-buffer.ts";
import type { SessionService } from "../service.ts";
import { BusyPoll } from "./busy-poll.ts";
import { Connection, type ConnectionContext, type LogFields, type Protocol } from "./connection.ts";
import { Connections, type Drainable } from "./connections.ts";
import { listenOnInherited } from "./inherited-listener.ts";
import type { InheritedSockets } from "./inherited-sockets.ts";
import { TransferQueue, whenReplicated } from "./large-transfers.ts";
import { limits } from "./limits.ts";
import { type ListenerOptions, type Listening, listenOnPath } from "./listener.ts";
import type { Drain } from "./recent-keys.ts";
import { ReplyBurst } from "./reply-burst.ts";
import { ownerAndGroup, type SocketAccess } from "./socket-access.ts";
import type { SocketCounters } from "./socket-counters.ts";
import { Stalls } from "./stalls.ts";
import { TurnQueue } from "./turn-queue.ts";

export interface SocketOptions {
  /** The path of the Unix socket. Its directory is made if it is missing. */
  readonly path: string;
  /** If one of these has the path, it is used in place of a new socket. */
  readonly inherited?: InheritedSockets | undefined;
  /** Until this resolves, the clients of an inherited socket go on waiting in the kernel. */
  readonly opening?: Promise<void> | undefined;
  /** The users who may use the socket. Default: the sidecar's user and group. */
  readonly access?: SocketAccess;
  /** Called for connections that the server ends. Fields never hold session ids or values. */
  readonly log?: (event: string, fields: LogFields) => void;
  /** How long to poll for the next request; see `BusyPoll`. The default, 0, turns it off. */
  readonly busyPollMicros?: number;
  /** Overrides for the defaults in `limits`. */
  readonly clientsMax?: number;
  readonly directClientsMax?: number;
  readonly requestsPerTurnMax?: number;
  readonly unsentBytesMax?: number;
  readonly stalledMsMax?: number;
  readonly heldBytesMax?: number;
}

type SocketService = Pick<SessionService, "replicate" | "backing" | "monotonicMs">;

/** A local socket with its connections. A subclass supplies the protocol. */
export abstract class SocketServer<Counters extends SocketCounters> {
  readonly path: string;
  readonly counters: Counters;
  readonly clientsMax: number;
  readonly connections: Connections;
  /** The node reports its pauses here. */
  readonly stalls = new Stalls();
  protected readonly listeners: Listening[] = [];
  readonly #options: SocketOptions;
  readonly #context: ConnectionContext;
  #closing: Promise<void> | undefined;

  constructor(
    options: SocketOptions & { readonly service: SocketService },
    counters: Counters,
    output: OutputBuffer,
  ) {
    this.#options = options;
    this.path = options.path;
    this.counters = counters;
    this.clientsMax = options.clientsMax ?? limits.localClientsMax;
    const heldBytesMax = options.heldBytesMax ?? limits.localHeldBytesMax;
    this.connections = new Connections(counters, this.clientsMax, heldBytesMax);
    const burst = new ReplyBurst(output);
    const { service } = options;
    const stalledMsMax = options.stalledMsMax ?? limits.localStalledMsMax;
    this.#context = {
      output,
      counters,
      burst,
      connections: this.connections,
      busyPoll: new BusyPoll(options.busyPollMicros ?? 0, counters),
      turns: new TurnQueue(undefined, () => burst.send()),
      directClientsMax: options.directClientsMax ?? Number.POSITIVE_INFINITY,
      requestsPerTurnMax: options.requestsPerTurnMax ?? limits.localRequestsPerTurnMax,
      unsentBytesMax: options.unsentBytesMax ?? limits.localUnsentBytesMax,
      stalledMsMax,
      stalls: this.stalls,
      nowMs: () => service.monotonicMs(),
      largeTransfers: {
        requests: new TransferQueue(stalledMsMax, (next) => whenReplicated(service, next)),
        replies: new TransferQueue(stalledMsMax),
      },
      log: (event, fields) => options.log?.(event, { socket: options.path, ...fields }),
    };
  }

  protected abstract speak(connection: Connection): Protocol;

  /** Whether a new client would be refused, or admitted only briefly. */
  abstract get isCrowded(): boolean;

  /** Rejects with an OperatorError if the path cannot be taken. */
  async listen(): Promise<this> {
    const options: ListenerOptions = {
      path: this.path,
      access: this.#options.access ?? ownerAndGroup,
      onConnection: (socket) => this.accept(socket),
      onTakeover: () => this.tookOver(),
      log: this.#context.log,
    };
    const inherited = this.#options.inherited?.takePath(this.path);
    const opened = inherited
      ? listenOnInherited(options, inherited, this.#options.opening)
      : listenOnPath(options);
    this.listeners.push(await opened);
    return this;
  }

  /** A socket that a supervisor has held is about to be served. */
  protected tookOver(): void {
    this.stalls.tookOver(this.#context.nowMs());
  }

  accept(socket: Socket): void {
    this.connections.add(this.connect(socket, (made) => this.speak(made)));
  }

  /** Creates a connection that does not count against the client limit yet. */
  protected connect(socket: Socket, speak: (on: Connection) => Protocol): Connection {
    this.stalls.accepted();
    return new Connection(socket, this.#context, speak);
  }

  /** Why the socket is no longer at its path, or undefined if it is. */
  get fault(): OperatorError | undefined {
    return this.listeners[0]?.fault;
  }

  get clients(): number {
    return this.connections.count;
  }

  /** The buffered bytes of all clients' requests, replies and events. */
  get heldBytes(): number {
    return this.connections.heldBytes;
  }

  /**
   * Stops accepting, and closes each connection between two web requests, except while `keepsAll`
   * returns true. Returns how many were still in a request after `msMax`; `close` ends those.
   */
  async drain(
    msMax: number = limits.drainMsMax,
    keepsAll?: (drain: Drain) => boolean,
  ): Promise<number> {
    void this.#stopAccepting();
    const begunMs = performance.now();
    for (;;) {
      const drain = { begunMs, nowMs: performance.now() };
      const all = this.allConnections();
      // Subscribers go last, since a message that they miss may be a logout.
      const others = all.filter(({ hasEnded, isSubscribed }) => !hasEnded && !isSubscribed);
      if (!keepsAll?.(drain))
        for (const each of others.length > 0 ? others : all) each.drain(drain);
      const isOver = all.every(({ hasEnded }) => hasEnded) || drain.nowMs >= begunMs + msMax;
      if (isOver) return all.filter((each) => each.isMidRequest(drain)).length;
      await delay(limits.drainCheckMs);
    }
  }

  hasRequest(drain: Drain): boolean {
    return this.allConnections().some((each) => each.isMidRequest(drain));
  }

  protected allConnections(): Drainable[] {
    return [...this.connections.all];
  }

  /** Releases the path and the port. Resolves when all connections have ended. */
  #stopAccepting(): Promise<void> {
    this.#closing ??= Promise.all(this.listeners.map((listener) => listener.close())).then(
      () => {},
    );
    return this.#closing;
  }

  /** Releases the path and ends all connections. It is idempotent. */
  close(): Promise<void> {
    const closing = this.#stopAccepting();
    this.connections.shutDown();
    return closing;
  }
}
