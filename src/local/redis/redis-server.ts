import { limits } from "../../protocol/limits.ts";
import type { SessionService } from "../service.ts";
import type { Connection, Protocol } from "../socket/connection.ts";
import { createSocketCounters, type SocketCounters } from "../socket/socket-counters.ts";
import { type SocketOptions, SocketServer } from "../socket/socket-server.ts";
import { Channels } from "./channels.ts";
import { CommandRunner } from "./command-runner.ts";
import { type RedisContext, RedisProtocol } from "./redis-protocol.ts";
import { createRefusalCounters, type RefusalCounters } from "./refusals.ts";
import { ReplyWriter } from "./reply-writer.ts";

export interface RedisServerOptions extends SocketOptions {
  readonly service: SessionService;
  /** Whether commands neither wait for peers nor take leases. Default: false. */
  readonly isLocal?: boolean;
}

export interface RedisCounters extends SocketCounters {
  /** Writes that were dropped since their session was destroyed before; see logout-rule.ts. */
  lateWrites: number;
  readonly refusals: RefusalCounters;
}

/** The server for clients of Redis. */
export class RedisServer extends SocketServer<RedisCounters> {
  readonly #context: RedisContext;

  constructor(options: RedisServerOptions) {
    const counters = {
      ...createSocketCounters(),
      lateWrites: 0,
      refusals: createRefusalCounters(),
    };
    const reply = new ReplyWriter(counters.refusals);
    super({ directClientsMax: limits.redisDirectClientsMax, ...options }, counters, reply);
    const { connections } = this;
    const channels = new Channels();
    const runner = new CommandRunner(options, reply, channels, counters);
    this.#context = { reply, counters, connections, channels, runner, misses: new Set() };
  }

  protected speak(connection: Connection): Protocol {
    return new RedisProtocol(connection, this.#context);
  }

  get isCrowded(): boolean {
    return this.connections.isFull;
  }
}

export function startRedisServer(options: RedisServerOptions): Promise<RedisServer> {
  return new RedisServer(options).listen();
}
