import type { OperatorError } from "../base/operator-error.ts";
import { limits } from "../protocol/limits.ts";
import { BusyPoll } from "./busy-poll.ts";
import { ChangeFeed } from "./change-feed.ts";
import { Connections } from "./connections.ts";
import { Listener } from "./listener.ts";
import type { Verb } from "./messages.ts";
import { MsgpackWriter } from "./msgpack-writer.ts";
import { RequestHandler } from "./request-handler.ts";
import { type ConnectionSurroundings, ServerConnection } from "./server-connection.ts";
import { createServerCounters, type ServerCounters } from "./server-counters.ts";
import type { SessionService } from "./service.ts";
import { ownerAndGroup, type SocketAccess } from "./socket-access.ts";
import { TurnQueue } from "./turn-queue.ts";
import { localVersions, type Versions } from "./versions.ts";

export interface ServerOptions {
  /** The path of the Unix socket. Its directory is made if it is missing. */
  readonly path: string;
  readonly service: SessionService;
  /** The users who may use the socket. Default: the sidecar's user and group. */
  readonly access?: SocketAccess;
  /** The only verbs that are served; by default all. */
  readonly verbs?: ReadonlySet<Verb>;
  /** The counters of another server to go on with; by default it has its own. */
  readonly counters?: ServerCounters;
  /** Called for connections that the server ends. Fields never hold session ids or values. */
  readonly log?: (event: string, fields: Readonly<Record<string, string | number>>) => void;
  /** How long to stay awake for the next request; 0, the default: not at all. See `BusyPoll`. */
  readonly busyPollMicros?: number;
  /** The versions that it speaks. A test may pretend another. */
  readonly versions?: Versions;
  /** Bounds as in `limits`, which a test may tighten. */
  readonly clientsMax?: number;
  readonly requestsPerTurnMax?: number;
  /** How many copies that clients keep are known at most. */
  readonly trackedMax?: number | undefined;
  readonly backlogBytesMax?: number;
  readonly backlogMsMax?: number;
  readonly heldBytesMax?: number;
  readonly helloMsMax?: number;
  readonly shortStayMsMax?: number;
  readonly socketLookMs?: number;
}

export interface LocalServer {
  readonly path: string;
  /** Why new clients do not find the socket at its path; undefined: they do. */
  readonly fault: OperatorError | undefined;
  /** The number of open connections, and the number from which on further ones are refused. */
  readonly clients: number;
  readonly clientsMax: number;
  /** Whether no further client can stay. */
  readonly isCrowded: boolean;
  /** See `Connections.hasApps`. */
  readonly hasApps: boolean;
  readonly counters: ServerCounters;
  /** Bytes of requests, replies and events that wait, of all clients together. */
  readonly backlogBytes: number;
  /** The number of copies that clients keep, and of connections that watch. */
  readonly tracked: number;
  readonly watching: number;
  /** Gives the path back and ends all connections. Further calls return the same promise. */
  close(): Promise<void>;
}

/** Serves the local protocol. Rejects with an OperatorError if the path cannot be taken. */
export async function startServer(options: ServerOptions): Promise<LocalServer> {
  const counters = options.counters ?? createServerCounters();
  // All connections share one writer: each fills and sends it within one turn, never across two.
  const writer = new MsgpackWriter();
  const busyPoll = new BusyPoll(options.busyPollMicros ?? 0, counters);
  const clientsMax = options.clientsMax ?? limits.localClientsMax;
  const heldBytesMax = options.heldBytesMax ?? limits.localHeldBytesMax;
  const connections = new Connections(counters, clientsMax, heldBytesMax);
  const surroundings: ConnectionSurroundings = {
    writer,
    counters,
    busyPoll,
    connections,
    turns: new TurnQueue(),
    feed: new ChangeFeed(
      (observer) => options.service.observe(observer),
      counters,
      options.trackedMax,
      (events) => connections.grew(events * limits.localEventBytes),
    ),
    handler: new RequestHandler(options.service, writer, counters, options.verbs),
    versions: options.versions ?? localVersions,
    requestsPerTurnMax: options.requestsPerTurnMax ?? limits.localRequestsPerTurnMax,
    backlogBytesMax: options.backlogBytesMax ?? limits.localBacklogBytesMax,
    backlogMsMax: options.backlogMsMax ?? limits.localBacklogMsMax,
    helloMsMax: options.helloMsMax ?? limits.localHelloMsMax,
    shortStayMsMax: options.shortStayMsMax ?? limits.localShortStayMsMax,
    log: (event, fields) => options.log?.(event, { socket: options.path, ...fields }),
  };
  const listener = await Listener.open({
    path: options.path,
    access: options.access ?? ownerAndGroup,
    lookMs: options.socketLookMs ?? limits.localSocketLookMs,
    onConnection: (socket) => connections.add(new ServerConnection(socket, surroundings)),
    log: surroundings.log,
  });

  let closing: Promise<void> | undefined;
  return {
    path: options.path,
    counters,
    clientsMax,
    get fault() {
      return listener.fault;
    },
    get clients() {
      return connections.count;
    },
    get hasApps() {
      return connections.hasApps;
    },
    get isCrowded() {
      return connections.isNearlyFull;
    },
    get backlogBytes() {
      return connections.heldBytes;
    },
    get tracked() {
      return surroundings.feed.tracked;
    },
    get watching() {
      return surroundings.feed.watching;
    },
    close() {
      closing ??= listener.close();
      connections.endAll();
      return closing;
    },
  };
}
