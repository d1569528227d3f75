import type { Now } from "../base/now.ts";
import type { Backing } from "../core/backing/backing.ts";
import type { ScanOutcome } from "../core/backing/scans.ts";
import type { Held } from "../core/commands/key-commands.ts";
import { deadlinesOf, expiresAtMs, isVisible } from "../core/store/lifetime.ts";
import { StoredRecord } from "../core/store/stored-record.ts";
import type { BackingService, SessionService } from "../local/service.ts";
import type { Driver } from "../net/driver.ts";
import { limits } from "../protocol/limits.ts";

type Host = Pick<Driver, "replica" | "wake"> & { now(): Now };

/** The same service on a node with a backing store, which is asked before the peers. */
export function withBacking(service: SessionService, backing: Backing, host: Host): SessionService {
  const counters = host.replica.counters.backing;
  const own = backingService(backing, host);
  const load: Backing["load"] = (id, anew, done) => {
    backing.load(id, anew, done);
    host.wake();
  };
  const isCached = (id: string) => {
    const isValid = backing.knows(id);
    if (isValid) counters.hits += 1;
    return isValid;
  };
  return {
    ...service,
    backing: own,
    knows: (id, write) => service.knows(id, write) && isCached(id),
    mayCreate: (id) => service.mayCreate(id) && isCached(id),
    fetch: (id, write, done) => {
      if (!backing.knows(id)) counters.misses += 1;
      // A peer may have saved a write and evicted it before it was asked.
      const askPeers = () =>
        service.fetch(id, write, (isKnown) => (isKnown ? load(id, true, done) : done(false)));
      // A joining node lacks the backlog of its peers, and would not ask them for what it holds.
      if (host.replica.phase === "joining" && !host.replica.store.has(id)) return askPeers();
      load(id, false, (isLoaded) => {
        if (!isLoaded || service.knows(id, write)) done(isLoaded);
        else askPeers();
      });
    },
    keys: {
      ...service.keys,
      isCache: true,
      isEvicted: (id) => {
        if (backing.isUsable(id)) return false;
        load(id, false, () => {});
        return true;
      },
    },
  };
}

function backingService(backing: Backing, host: Host): BackingService {
  const { replica } = host;
  const heldOf = (outcome: Exclude<ScanOutcome, string>): Held[] => {
    const { wallMs } = host.now();
    return outcome.records.flatMap((state) => {
      if (!isVisible(state, wallMs)) return [];
      const { id, ...content } = state;
      const record = Object.assign(new StoredRecord(id, { high: 0, low: 0 }), content);
      const endMs = replica.time.onMachine(expiresAtMs(deadlinesOf(state), undefined));
      return [{ record, isVisible: true, expiresAtMs: endMs }];
    });
  };
  return {
    lacks: (id) => !backing.isUsable(id),
    isReachable: () => backing.isReachable,
    isValid: (id) => backing.knows(id),
    refuses: (isRemoval) => backing.fullness >= (isRemoval ? limits.backlogFullForRemovals : 1),
    isSweeper: () => replica.consistency.leases.coordinator === replica.boot,
    scan: (query, done) => {
      backing.scans.scan(query, host.now, (page) => {
        done(typeof page === "string" ? page : { ...page, records: heldOf(page) });
      });
      host.wake();
    },
  };
}
