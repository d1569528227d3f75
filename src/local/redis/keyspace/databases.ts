import type { GarbageCollector } from "./garbage-collector.ts";
import { databaseCount } from "./key-ids.ts";
import { Keyspace, type KeyspaceParts } from "./keyspace.ts";

export type Log = (event: string, fields: Record<string, string | number>) => void;

const numbers = Array.from({ length: databaseCount }, (_, database) => database);

/** The numbered databases of a server. */
export class Databases {
  readonly #parts: KeyspaceParts;
  readonly #garbage: GarbageCollector;
  readonly #log: Log | undefined;
  readonly #keyspaces: readonly Keyspace[];

  constructor(parts: KeyspaceParts, garbage: GarbageCollector, log: Log | undefined) {
    this.#parts = parts;
    this.#garbage = garbage;
    this.#log = log;
    this.#keyspaces = numbers.map((database) => new Keyspace(parts.isShared ? 0 : database, parts));
  }

  get(database: number): Keyspace {
    return this.#keyspaces[database] as Keyspace;
  }

  /** Flushes one database, or all if `database` is undefined. */
  flush(database: number | undefined, client: string): void {
    const { flushes, isShared } = this.#parts;
    flushes.flush(database === undefined || isShared ? numbers : [database]);
    this.#garbage.flushed();
    this.#log?.("redis_flushed", { database: database ?? "all", client });
  }
}
