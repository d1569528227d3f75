import type { Now } from "../../base/now.ts";
import type { Backing } from "../../core/backing/backing.ts";
import { limits } from "../../core/backing/limits.ts";
import type { ScanOutcome } from "../../core/backing/scans.ts";
import type { Held } from "../../core/commands/key-commands.ts";
import { deadlinesOf, expiresAtMs, isVisible } from "../../core/store/expiry/lifetime.ts";
import { StoredRecord } from "../../core/store/stored-record.ts";
import type { BackingService } from "../../local/service.ts";
import type { Driver } from "../../net/driver.ts";
import { isNote } from "../../session/record.ts";

type Host = Pick<Driver, "replica" | "wake"> & { now(): Now };

export function backingService(backing: Backing, host: Host): BackingService {
  const { replica } = host;
  const heldOf = (outcome: Exclude<ScanOutcome, string>): Held[] => {
    const { wallMs } = host.now();
    return outcome.records.flatMap((state) => {
      if (!isVisible(state, wallMs) || isNote(state.id)) return [];
      const { id, ...content } = state;
      const record = Object.assign(new StoredRecord(id, { high: 0, low: 0 }), content);
      const endMs = replica.time.onMachine(expiresAtMs(deadlinesOf(state), undefined));
      return [{ record, isVisible: true, expiresAtMs: endMs }];
    });
  };
  return {
    isReachable: () => backing.isReachable,
    isValid: (id) => backing.isValid(id),
    isUsable: (id) => backing.isUsable(id),
    staleMs: () => backing.staleMs,
    refuses: (isRemoval) => backing.fullness >= (isRemoval ? limits.backlogFullForRemovals : 1),
    isSweeper: () => replica.leases.coordinator === replica.boot,
    flush: (done) => {
      backing.flush(done);
      host.wake();
    },
    scan: (query, done) => {
      backing.scans.scan(query, host.now, (page) => {
        done(typeof page === "string" ? page : { ...page, records: heldOf(page) });
      });
      host.wake();
    },
  };
}
