import type { Socket } from "node:net";
import { assert } from "../../../base/assert.ts";
import type { Connection, Protocol } from "../../socket/connection.ts";
import type { Drainable } from "../../socket/connections.ts";
import { listenOnLoopback, type PortAddress } from "../../socket/loopback-port.ts";
import { SocketCounters } from "../../socket/socket-counters.ts";
import { type SocketOptions, SocketServer } from "../../socket/socket-server.ts";
import { Activity } from "../call/activity.ts";
import type { ServerParts } from "../call/command.ts";
import { CommandRunner, type RunnerOptions } from "../execution/command-runner.ts";
import { limits } from "../limits.ts";
import { createRefusalCounters } from "../resp/refusals.ts";
import { ReplyWriter } from "../resp/reply-writer.ts";
import { type LoginOptions, Logins } from "./logins.ts";
import { type RedisContext, RedisProtocol } from "./redis-protocol.ts";
import { RefusedCommands } from "./refused-commands.ts";
import { buildParts, type PartOptions } from "./server-parts.ts";

export interface RedisPortOptions extends PortAddress, LoginOptions {}

/** With an empty `path` there is no Unix socket. */
export interface RedisServerOptions extends SocketOptions, RunnerOptions, Omit<PartOptions, "log"> {
  readonly port?: RedisPortOptions | undefined;
}

export class RedisCounters extends SocketCounters {
  /** Writes that were dropped since their session was destroyed before; see logout-rules.ts. */
  lateWrites = 0;
  indexesBuilt = 0;
  indexesEvicted = 0;
  readonly refusals = createRefusalCounters();
}

/** The server for clients of Redis, on a Unix socket, a TCP port of loopback, or both. */
export class RedisServer extends SocketServer<RedisCounters> {
  readonly refused: RefusedCommands;
  readonly parts: ServerParts;
  readonly #context: RedisContext;
  readonly #options: RedisServerOptions;
  readonly #logins: Logins | undefined;

  constructor(options: RedisServerOptions) {
    const counters = new RedisCounters();
    const refused = new RefusedCommands();
    const reply = new ReplyWriter(counters.refusals, (...refusal) => refused.note(...refusal));
    super({ directClientsMax: limits.redisDirectClientsMax, ...options }, counters, reply);
    const { connections } = this;
    const parts = buildParts(options, counters, new Activity(this, options.port?.port ?? 0));
    const runner = new CommandRunner(parts, reply, options);
    this.parts = parts;
    this.#context = { ...parts, reply, refused, counters, connections, runner };
    this.#options = options;
    this.refused = refused;
    this.#logins = options.port && new Logins(options.port, connections, counters.refusals);
  }

  override async listen(): Promise<this> {
    const { port, log, inherited } = this.#options;
    if (this.path !== "") await super.listen();
    if (port === undefined) return this;
    try {
      const onFailed = (code: string) => log?.("accept_failed", { port: port.port, code });
      const handlers = {
        onConnection: (socket: Socket) => this.acceptOnPort(socket),
        onTakeover: () => this.tookOver(),
      };
      this.listeners.push(await listenOnLoopback(port, handlers, onFailed, inherited));
    } catch (error) {
      await this.close();
      throw error;
    }
    return this;
  }

  /** The client has to give the password before anything else. */
  acceptOnPort(socket: Socket): void {
    const logins = this.#logins;
    assert(logins !== undefined, "a server with a port has a password");
    logins.add(this.connect(socket, (made) => new RedisProtocol(made, this.#context, logins)));
  }

  /** The number of connections to the port that have not given the password yet. */
  get unauthenticated(): number {
    return this.#logins?.waiting.size ?? 0;
  }

  protected override allConnections(): Drainable[] {
    return [...super.allConnections(), ...(this.#logins?.waiting.keys() ?? [])];
  }

  override close(): Promise<void> {
    this.#logins?.shutDown();
    this.parts.garbage.stop();
    this.parts.sessions.locks.endKeepAlives();
    return super.close();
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
