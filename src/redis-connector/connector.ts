import { type ConnectionOptions, checkServerIdentity } from "node:tls";
import type { Redis } from "ioredis";
import type { EngineAddress, Host } from "./engine-url.ts";
import { slotCount } from "./hash-slot.ts";

export interface EngineOptions extends EngineAddress {
  /** The certificates of the authorities to trust, in place of the system's. */
  readonly ca: string | undefined;
}

type Login = Pick<EngineAddress, "username" | "password">;

/** A server that holds keys. */
export interface Primary extends Host {
  /** The first and the last slot of each range that it has. */
  readonly slots: readonly (readonly [first: number, last: number])[];
}

export interface Layout {
  readonly primaries: readonly Primary[];
  readonly isCluster: boolean;
}

/**
 * Finds the servers behind a URL, and connects to them. It needs no command that `-@dangerous` takes
 * away. A connection is never reopened, since its WATCH or the order of its writes would be lost.
 */
export class Connector {
  readonly #options: EngineOptions;
  readonly #timeoutMs: number;

  /** `timeoutMs` is for a connection and for each command. */
  constructor(options: EngineOptions, timeoutMs: number) {
    this.#options = options;
    this.#timeoutMs = timeoutMs;
  }

  /** `to` may be the path of a Unix socket. */
  async connect(to: Host | string, database = 0, login: Login = this.#options): Promise<Redis> {
    const { username, password } = login;
    const { hasTls } = this.#options;
    const redis = new (await import("ioredis")).Redis({
      ...(typeof to === "string" ? { path: to } : { host: to.host, port: to.port, family: 0 }),
      ...(typeof to !== "string" && hasTls && { tls: this.#tlsFor(to) }),
      ...(username && { username }),
      ...(password && { password }),
      ...{ protocol: 2, lazyConnect: true, connectionName: "sessioncast" },
      ...{ connectTimeout: this.#timeoutMs, commandTimeout: this.#timeoutMs },
      ...{ enableReadyCheck: false, enableOfflineQueue: false, retryStrategy: () => null },
    });
    unrefCommandTimers(redis);
    // The errors of commands only say that the connection is closed.
    let cause: unknown;
    redis.on("error", (error) => {
      cause ??= error;
    });
    try {
      await redis.connect();
      await (database > 0 ? redis.select(database) : redis.ping().catch(unlessDiskFault));
      return redis;
    } catch (error) {
      redis.disconnect();
      throw (hasTls && certificateDemandIn(cause)) || (cause ?? error);
    }
  }

  /** Connects to the first host of the URL that knows the layout. The caller closes that. */
  async discover(): Promise<{ seed: Redis; layout: Layout }> {
    let cause: unknown;
    for (const host of this.#options.hosts) {
      let seed: Redis | undefined;
      try {
        seed = await (this.#options.master === undefined
          ? this.connect(host)
          : this.#connectToSentinel(host));
        return { seed, layout: await this.layoutFrom(seed) };
      } catch (error) {
        seed?.disconnect();
        cause ??= error;
      }
    }
    throw cause;
  }

  /** Asks a Sentinel, a node of a cluster, or the only server. */
  async layoutFrom(redis: Redis): Promise<Layout> {
    const { master } = this.#options;
    const own = hostOf(redis);
    if (master !== undefined) {
      const named = await redis.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", master);
      if (!Array.isArray(named)) throw new Error(`its Sentinels know no master ${master}`);
      return alone({ host: String(named[0]), port: Number(named[1]) });
    }
    const ranges = await optional(redis.cluster("SLOTS"));
    if (ranges === undefined) return alone(own);
    if (ranges.length === 0) throw new Error("no node of the cluster has slots");
    const primaries = new Map<string, Primary>();
    for (const [first, last, [host, port] = []] of ranges.sort(([one], [two]) => one - two)) {
      const at = announced(host, Number(port), own);
      const name = `${at.host}:${at.port}`;
      primaries.set(name, { ...at, slots: [...(primaries.get(name)?.slots ?? []), [first, last]] });
    }
    return { primaries: [...primaries.values()], isCluster: true };
  }

  /**
   * Sentinels have their own users, and often only `default`, which takes any password if it has
   * none. So that user is tried after the one of the URL.
   */
  async #connectToSentinel(host: Host): Promise<Redis> {
    const { sentinelUsername, sentinelPassword, username } = this.#options;
    const password = sentinelPassword ?? this.#options.password;
    const isLoginRefused = (error: unknown) => /^(?:WRONGPASS|NOAUTH)/.test(reasonOf(error));
    try {
      return await this.connect(host, 0, { username: sentinelUsername ?? username, password });
    } catch (error) {
      if (!isLoginRefused(error)) throw error;
      return await this.connect(host, 0, { username: "default", password }).catch(() => {
        throw new Error(`its Sentinels refuse the login: ${reasonOf(error)}`);
      });
    }
  }

  /** A certificate may be for the host that was announced, or for one that the URL names. */
  #tlsFor(to: Host): ConnectionOptions {
    const { hosts, ca } = this.#options;
    const names = [to, ...hosts].map(({ host }) => host);
    // Hosted services need a name in the handshake (SNI), which Node does not send by itself.
    const servername = names.find((name) => !/^[\d.]+$|:/.test(name));
    return {
      ...(servername && { servername }),
      ...(ca && { ca }),
      checkServerIdentity: (_, certificate) => {
        const errors = names.map((name) => checkServerIdentity(name, certificate));
        return errors.includes(undefined) ? undefined : errors[0];
      },
    };
  }
}

/** Where a node of a cluster has sent a command on to, if that is what the error says. */
export function redirectOf(error: unknown, from: Redis): (Host & { isAsk: boolean }) | undefined {
  const [, kind, host, port] = /^(MOVED|ASK) \d+ (\S*):(\d+)/.exec(reasonOf(error)) ?? [];
  if (kind === undefined) return undefined;
  return { ...announced(host, Number(port), hostOf(from)), isAsk: kind === "ASK" };
}

/** Whether the server has answered with this error, so that the connection is sound. */
export function isRefusal(error: unknown): boolean {
  return error instanceof Error && error.name === "ReplyError";
}

/** Returns undefined if the server does not have the command, or the user may not run it. */
export async function optional<T>(reply: Promise<T>): Promise<T | undefined> {
  try {
    return await reply;
  } catch (error) {
    if (isRefusal(error) && /^(?:ERR|NOPERM|unsupported|unknown)\b/.test(reasonOf(error))) return;
    throw error;
  }
}

/** Redis repeats arguments in some errors, and those may be session ids. */
export function reasonOf(error: unknown): string {
  const [cause = error] = error instanceof AggregateError ? error.errors : [];
  const text = cause instanceof Error ? cause.message : String(cause);
  return text.replace(/(?:, with args | script: ).*/s, "").replace(/\.$/, "");
}

/**
 * Only TLS 1.3 has an alert for a missing client certificate, and the first write may fail before
 * that alert is read.
 */
function certificateDemandIn(error: unknown): Error | undefined {
  const [sign] =
    /alert certificate required|alert handshake failure|^write E(?:CONNRESET|PIPE)/.exec(
      reasonOf(error),
    ) ?? [];
  if (sign === undefined) return undefined;
  const who = sign.endsWith("required") ? "it" : `${sign}, as from a server that`;
  return new Error(`${who} requires a client certificate, which sessioncast cannot send`);
}

/** A Redis that cannot write its files refuses PING as it refuses writes, and still serves reads. */
function unlessDiskFault(error: unknown): void {
  if (!reasonOf(error).startsWith("MISCONF")) throw error;
}

/**
 * Up to 5.8.2, ioredis does not clear the timeout of a command that has failed, which would keep the
 * process alive until then. While a command waits, its socket keeps the process alive.
 */
function unrefCommandTimers(redis: Redis): void {
  const send = redis.sendCommand.bind(redis);
  redis.sendCommand = (command, stream) => {
    const reply = send(command, stream);
    (command as unknown as { _commandTimeoutTimer?: NodeJS.Timeout })._commandTimeoutTimer?.unref();
    return reply;
  };
}

function alone({ host, port }: Host): Layout {
  return { primaries: [{ host, port, slots: [[0, slotCount - 1]] }], isCluster: false };
}

function hostOf({ options: { host = "", port = 0 } }: Redis): Host {
  return { host, port };
}

/** A node that announces no endpoint is reached at the host that was asked. */
function announced(host: string | null | undefined, port: number, asked: Host): Host {
  return { host: host && host !== "?" ? host : asked.host, port };
}
