import type { Redis } from "ioredis";
import { OperatorError } from "../base/operator-error.ts";
import { limits } from "./limits.ts";

export interface Address {
  /** A URL such as `rediss://user@host:6379`, or the path of a Unix socket. */
  readonly place: string;
  readonly password: string | undefined;
}

/** A server that speaks Redis, or all nodes of a Redis Cluster. Its errors never show a password. */
export class Endpoint {
  /** Host and port, or the path. */
  readonly name: string;
  readonly isSidecar: boolean;
  readonly #address: Address;
  readonly #opened: Redis[] = [];

  constructor(address: Address, kind: "redis" | "sidecar") {
    this.isSidecar = kind === "sidecar";
    this.#address = address;
    this.name = URL.canParse(address.place) ? hostOf(new URL(address.place)) : address.place;
  }

  /** Opens a connection of its own. `node`: host and port of another node of the cluster. */
  async connect(database: number, node?: string): Promise<Redis> {
    const Client = await loadClient();
    const { place, password } = this.#address;
    const url = URL.canParse(place) ? new URL(place) : undefined;
    if (url !== undefined) {
      url.pathname = "";
      if (node !== undefined) url.host = node.replace(/^(.*:.*):/, "[$1]:");
      if (password !== undefined) url.password = "";
    }
    const connection = new Client(url?.href ?? place, {
      ...(password === undefined ? {} : { password }),
      ...(url?.protocol === "rediss:" ? { tls: serverNameOf(url) } : {}),
      protocol: 2,
      lazyConnect: true,
      // A new connection would have lost its WATCH.
      retryStrategy: () => null,
      commandTimeout: limits.migrationReplyMsMax,
    });
    let cause: unknown;
    connection.on("error", (error) => {
      cause ??= error;
    });
    this.#opened.push(connection);
    try {
      await connection.connect();
      if (database > 0) await connection.select(database);
      return connection;
    } catch (error) {
      throw this.failure(cause ?? error);
    }
  }

  /** One connection to each node that holds keys. */
  async primaries(database: number): Promise<Redis[]> {
    const first = await this.connect(database);
    if (!/^cluster_enabled:1/m.test(await first.info("cluster"))) return [first];
    const slots = await first.cluster("SLOTS");
    const nodes = new Set(slots.map(([, , primary]) => `${primary?.[0]}:${primary?.[1]}`));
    return await Promise.all([...nodes].map((node) => this.connect(database, node)));
  }

  failure(error: unknown): OperatorError {
    const reason = reasonOf(error);
    const remedy = reason.includes("certificate")
      ? "Use the name that the certificate has. Set NODE_EXTRA_CA_CERTS to the file of a private authority"
      : "Check its address and password, and run the command again: it goes on with what is left";
    return new OperatorError("E_MIGRATION", `${this.name} has failed (${reason})`, remedy);
  }

  close(): void {
    for (const connection of this.#opened.splice(0)) connection.disconnect();
  }
}

/** Redis repeats arguments in some errors, and those may be session ids. */
export function reasonOf(error: unknown): string {
  const text = error instanceof Error ? error.message : String(error);
  return text.replace(/, with args .*/s, "");
}

/** Hosted services need the name in the handshake (SNI), which Node does not send by itself. */
function serverNameOf({ hostname }: URL): { servername?: string } {
  const isAddress = /^(?:\[.*\]|[\d.]+)$/.test(hostname);
  return isAddress ? {} : { servername: hostname };
}

function hostOf({ hostname, port }: URL): string {
  return `${hostname}:${port || 6379}`;
}

async function loadClient(): Promise<typeof Redis> {
  try {
    return (await import("ioredis")).Redis;
  } catch (cause) {
    throw new OperatorError(
      "E_MIGRATION",
      "moving keys from or to Redis needs the package ioredis",
      "Run npm install ioredis beside sessioncast (with --global, if sessioncast is global)",
      { cause },
    );
  }
}
