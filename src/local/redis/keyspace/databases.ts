import { lru } from "../../../base/lru.ts";
import type { Observer } from "../../../core/store/change.ts";
import { stampTimeOf } from "../../../session/stamp.ts";
import { isRenamedEnd } from "../../../session/tombstone.ts";
import type { SessionService } from "../../service.ts";
import { type IndexCounters, Indexes } from "../collections/indexes.ts";
import { limits } from "../limits.ts";
import type { Channels } from "../pubsub/channels.ts";
import { KeyEvents } from "../pubsub/key-events.ts";
import { DroppedWrites } from "../sessions/dropped-writes.ts";
import { HeldLocks } from "../sessions/held-locks.ts";
import { KeyUses } from "../sessions/key-uses.ts";
import { LogoutRules } from "../sessions/logout-rules.ts";
import { LostLocks } from "../sessions/lost-locks.ts";
import type { SharedReads } from "../sessions/read-set.ts";
import { Flushes } from "./flushes.ts";
import { GarbageCollector } from "./garbage-collector.ts";
import { databaseCount, flushesId } from "./key-ids.ts";
import { Keyspace } from "./keyspace.ts";

export interface DatabaseOptions {
  readonly service: SessionService;
  /** Whether commands neither wait for peers nor take leases. Default: false. */
  readonly isLocal?: boolean;
  /** Whether all numbers name one database. Default: false. */
  readonly isShared?: boolean;
  /** Entries of the form `rule=pattern`; see logout-rules.ts. */
  readonly logoutRules?: readonly string[];
  /** The memory for the indexes of large collections. */
  readonly indexBytesMax?: number | undefined;
  readonly log?: ((event: string, fields: Record<string, string | number>) => void) | undefined;
}

const numbers = Array.from({ length: databaseCount }, (_, database) => database);

export class Databases {
  readonly events: KeyEvents;
  readonly reads: SharedReads;
  readonly garbage: GarbageCollector;
  readonly indexes: Indexes;
  readonly dropped: DroppedWrites;
  readonly locks: HeldLocks;
  readonly lostLocks: LostLocks;
  readonly uses = new KeyUses();
  readonly #options: DatabaseOptions;
  readonly flushes: Flushes;
  readonly #keyspaces: readonly Keyspace[];

  constructor(
    options: DatabaseOptions,
    channels: Channels,
    counters: IndexCounters & { lateWrites: number },
  ) {
    const { service, isLocal = false, isShared = false } = options;
    const flushes = new Flushes(service.keys);
    const indexes = new Indexes(service, counters, options.indexBytesMax);
    const garbage = new GarbageCollector(service, flushes, indexes);
    const rules = new LogoutRules(options.logoutRules);
    const dropped = new DroppedWrites(counters);
    const { uses } = this;
    const locks = new HeldLocks(service);
    const parts = {
      service,
      flushes,
      garbage,
      indexes,
      rules,
      dropped,
      uses,
      locks,
      isLocal,
      isShared,
    };
    this.locks = locks;
    this.dropped = dropped;
    this.#options = options;
    this.flushes = flushes;
    this.#keyspaces = numbers.map((database) => new Keyspace(isShared ? 0 : database, parts));
    this.garbage = garbage;
    this.indexes = indexes;
    this.events = new KeyEvents(channels, flushes, isShared);
    const misses = lru<string, true>(limits.redisMissesMax);
    this.reads = { rules, misses, dropped, sinceTime: stampTimeOf(service.keys.nowMs()) };
    this.lostLocks = new LostLocks(this.reads.sinceTime, options.log);
    service.observe(this.#onChange);
  }

  get(database: number): Keyspace {
    return this.#keyspaces[database] as Keyspace;
  }

  /** Flushes one database, or all if `database` is undefined. */
  flush(database: number | undefined, client: string): void {
    const { isShared, log } = this.#options;
    this.flushes.flush(database === undefined || isShared ? numbers : [database]);
    this.garbage.flushed();
    log?.("redis_flushed", { database: database ?? "all", client });
  }

  readonly #onChange: Observer = (id, change, state, end) => {
    this.indexes.changed(id);
    if (id === flushesId) this.flushes.changed(state);
    else if (end === undefined || !isRenamedEnd(end)) this.events.changed(id, change, state);
  };
}
