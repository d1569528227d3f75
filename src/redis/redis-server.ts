import { BusyPoll } from "../api/busy-poll.ts";
import { Connections } from "../api/connections.ts";
import { Listener } from "../api/listener.ts";
import { createSocketCounters, type SocketCounters } from "../api/server-counters.ts";
import type { SessionService } from "../api/service.ts";
import type { SocketAccess } from "../api/socket-access.ts";
import { TurnQueue } from "../api/turn-queue.ts";
import type { OperatorError } from "../base/operator-error.ts";
import { limits } from "../protocol/limits.ts";
import { Channels } from "./channels.ts";
import { CommandRunner } from "./command-runner.ts";
import { RedisConnection, type RedisSurroundings } from "./redis-connection.ts";
import { createRefusalCounters, type RefusalCounters } from "./refusals.ts";
import { ReplyBurst } from "./reply-burst.ts";
import { ReplyWriter } from "./reply-writer.ts";

export interface RedisServerOptions {
  readonly path: string;
  readonly service: SessionService;
  readonly access: SocketAccess;
  readonly busyPollMicros?: number;
  readonly clientsMax?: number;
  /** Called for connections that the server ends. Fields never hold keys or values. */
  readonly log?: (event: string, fields: Readonly<Record<string, string | number>>) => void;
  /** Bounds as in `limits`, which a test may tighten. */
  readonly backlogBytesMax?: number;
  readonly backlogMsMax?: number;
  readonly heldBytesMax?: number;
}

export interface RedisCounters extends SocketCounters {
  /** Writes that were dropped since their session was destroyed before; see logout-rule.ts. */
  lateWrites: number;
  readonly refusals: RefusalCounters;
}

export interface RedisServer {
  readonly path: string;
  /** Why new clients do not find the socket at its path; undefined: they do. */
  readonly fault: OperatorError | undefined;
  readonly clients: number;
  readonly clientsMax: number;
  readonly isCrowded: boolean;
  /** See `Connections.hasApps`. */
  readonly hasApps: boolean;
  readonly backlogBytes: number;
  readonly counters: RedisCounters;
  /** Gives the path back and ends all connections. */
  close(): Promise<void>;
}

/** Serves the Redis protocol. Rejects with an OperatorError if the path cannot be taken. */
export async function startRedisServer(options: RedisServerOptions): Promise<RedisServer> {
  const counters = {
    ...createSocketCounters(),
    lateWrites: 0,
    refusals: createRefusalCounters(),
  };
  const reply = new ReplyWriter(counters.refusals);
  const burst = new ReplyBurst(reply);
  const channels = new Channels();
  const clientsMax = options.clientsMax ?? limits.localClientsMax;
  const heldBytesMax = options.heldBytesMax ?? limits.localHeldBytesMax;
  const connections = new Connections(counters, clientsMax, heldBytesMax);
  const surroundings: RedisSurroundings = {
    reply,
    counters,
    connections,
    channels,
    misses: new Set(),
    runner: new CommandRunner(options.service, reply, channels, counters),
    busyPoll: new BusyPoll(options.busyPollMicros ?? 0, counters),
    burst,
    turns: new TurnQueue(undefined, () => burst.send()),
    backlogBytesMax: options.backlogBytesMax ?? limits.localBacklogBytesMax,
    backlogMsMax: options.backlogMsMax ?? limits.localBacklogMsMax,
    log: (event, fields) => options.log?.(event, { socket: options.path, ...fields }),
  };
  const listener = await Listener.open({
    path: options.path,
    access: options.access,
    lookMs: limits.localSocketLookMs,
    onConnection: (socket) => connections.add(new RedisConnection(socket, surroundings)),
    log: surroundings.log,
  });
  return {
    path: options.path,
    clientsMax,
    counters,
    get fault() {
      return listener.fault;
    },
    get hasApps() {
      return connections.hasApps;
    },
    get isCrowded() {
      return connections.isFull;
    },
    get clients() {
      return connections.count;
    },
    get backlogBytes() {
      return connections.heldBytes;
    },
    close() {
      const closed = listener.close();
      connections.endAll();
      return closed;
    },
  };
}
