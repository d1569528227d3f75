import type { Redis } from "ioredis";
import { OperatorError } from "../base/operator-error.ts";
import { whyNoIoredis } from "../files/ioredis-version.ts";
import { Connector, type EngineOptions, optional, reasonOf } from "../redis-connector/connector.ts";
import { type Host, nameOf } from "../redis-connector/engine-url.ts";
import { shardsBehind } from "./hidden-shards.ts";
import { limits } from "./limits.ts";

const remedies: readonly (readonly [RegExp, string])[] = [
  [
    /requires a client certificate/,
    "If so, set its tls-auth-clients to optional, or connect through a proxy that has a certificate",
  ],
  [
    /^its Sentinels refuse/,
    "End the URL with ?sentinelUsername=…&sentinelPassword=…, or name the primary in place of its Sentinels",
  ],
  [/certificate/, "Use the host name in the certificate, and pass a private CA with --ca-file"],
  [
    /^(?:WRONGPASS|NOAUTH)/,
    "Name the user as in redis://user@host, and the password with --password-file",
  ],
  [/^NOPERM/, "Give the user the commands that the manual lists, such as +@all -@dangerous"],
  [/^READONLY/, "Name the primary, or its Sentinels, in place of a replica"],
  [/^OOM/, "Give it more memory, and run the command again"],
];

/** A Redis server, or a sidecar's Redis socket. Its errors never show a password. */
export class Endpoint {
  /** The host and port, or the socket's path. */
  readonly name: string;
  readonly isSidecar: boolean;
  /** Whether `databases` lacked the permission to look beyond database 0. */
  mayHideDatabases = false;
  readonly #connector: Connector;
  readonly #hasSentinels: boolean;
  readonly #opened: Redis[] = [];
  #primaries: Promise<readonly (Host | string)[]> | undefined;
  #shards: Promise<readonly (Host | string)[]> | undefined;
  /** Whether the server has refused CLUSTER SLOTS, and may still be a node of a cluster. */
  #mayHideShards = false;
  #lastWork: Promise<unknown> = Promise.resolve();

  /** For a sidecar, `sidecar` is its host or the path of its socket. */
  constructor(options: EngineOptions, sidecar?: Host | string) {
    const place = sidecar ?? (options.hosts[0] as Host);
    const name = typeof place === "string" ? place : nameOf(place);
    this.name = options.master === undefined ? name : `${name}/${options.master}`;
    this.isSidecar = sidecar !== undefined;
    this.#hasSentinels = options.master !== undefined;
    this.#connector = new Connector(options, limits.migrationReplyMsMax);
    if (sidecar !== undefined) this.#primaries = Promise.resolve([sidecar]);
  }

  /** Opens a new connection, by default to the first primary. */
  async connect(database: number, to?: Host | string): Promise<Redis> {
    const place = to ?? ((await this.#places())[0] as Host);
    const connection = await this.ask(this.#connector.connect(place, database));
    this.#opened.push(connection);
    return connection;
  }

  /** Opens one connection to each node that holds keys. */
  async primaries(database: number): Promise<Redis[]> {
    const connections: Redis[] = [];
    this.#shards ??= this.#findShards();
    for (const place of await this.#shards) connections.push(await this.connect(database, place));
    return connections;
  }

  /** Returns the number of keys in each database that is not empty. */
  async databases(): Promise<Map<number, number>> {
    const sizes = new Map<number, number>();
    for (const server of await this.primaries(0)) {
      for (const [database, keys] of await this.ask(this.#sizesOf(server))) {
        if (keys > 0) sizes.set(database, (sizes.get(database) ?? 0) + keys);
      }
    }
    return sizes;
  }

  /**
   * Runs work that transfers values, one at a time if this is a sidecar. A sidecar disconnects
   * clients if together they overfill its buffers, and two writes must not count on the same free
   * memory.
   */
  serialized<T>(work: () => Promise<T>): Promise<T> {
    if (!this.isSidecar) return work();
    const done = this.#lastWork.then(work);
    this.#lastWork = done.catch(() => {});
    return done;
  }

  /** Turns any failure of a request into an OperatorError. */
  ask<T>(reply: Promise<T>): Promise<T> {
    return reply.catch((error) => {
      throw this.failure(error);
    });
  }

  failure(error: unknown): OperatorError {
    if (error instanceof OperatorError) return error;
    const lack = whyNoIoredis("moving keys from or to Redis");
    if (lack) return new OperatorError("E_MIGRATION", ...lack);
    const reason = reasonOf(error);
    const remedy =
      remedies.find(([pattern]) => pattern.test(reason))?.[1] ??
      "Check its address and whether it needs rediss://. Run the command again to copy the remaining keys";
    return new OperatorError("E_MIGRATION", `${this.name} has failed (${reason})`, remedy);
  }

  close(): void {
    for (const connection of this.#opened.splice(0)) connection.disconnect();
  }

  #places(): Promise<readonly (Host | string)[]> {
    this.#primaries ??= this.ask(this.#connector.discover()).then(({ seed, layout }) => {
      seed.disconnect();
      this.#mayHideShards = !layout.isCluster && !this.#hasSentinels;
      return layout.primaries;
    });
    return this.#primaries;
  }

  async #findShards(): Promise<readonly (Host | string)[]> {
    const places = await this.#places();
    if (!this.#mayHideShards) return places;
    return await this.ask(shardsBehind(await this.connect(0), places[0] as Host));
  }

  /** If the user may not run INFO, each database is selected and counted. */
  async #sizesOf(server: Redis): Promise<(readonly [database: number, keys: number])[]> {
    const lines = (await optional(server.info("keyspace")))?.matchAll(/^db(\d+):keys=(\d+)/gm);
    if (lines) return Array.from(lines, ([, database, keys]) => [Number(database), Number(keys)]);
    const sizes = [await server.dbsize()];
    while (sizes.length < limits.migrationDatabasesMax) {
      const selected = server.select(sizes.length).catch((error) => {
        this.mayHideDatabases ||= reasonOf(error).startsWith("NOPERM");
        throw error;
      });
      if ((await optional(selected)) === undefined) break;
      sizes.push(await server.dbsize());
    }
    return [...sizes.entries()];
  }
}
