import type { Replica } from "../../core/replica.ts";
import type { BackingLink } from "../backing-link.ts";
import { limits } from "../limits.ts";
import { Growth } from "./growth.ts";
import type { Warning } from "./warnings.ts";

/** Warns of what is wrong with the backing store. `link`: undefined on a node without one. */
export class BackingWarnings {
  readonly #foreign = new Growth();
  readonly #losses = new Recent();
  readonly #failures = new Growth();
  readonly #unreadable = new Recent();

  look(replica: Replica, link: BackingLink | undefined, url: string, nowMs: number): Warning[] {
    const { backing } = replica;
    const { foreignNotices, storeLosses, readsFailed, writesFailed } = replica.counters.backing;
    const warnings: Warning[] = [];
    const warn = (code: Warning["code"], text: string) => warnings.push({ code, text });
    const hasOthers = backing !== undefined && hasUnbackedPeers(replica, nowMs);
    if (this.#foreign.lasts(foreignNotices, nowMs) || hasOthers) {
      warn(
        "backing_differs",
        "the nodes do not all have the same backing store, so some may not find a session that " +
          "others have evicted: give all the same backing.url",
      );
    }
    const status = link?.status;
    if (backing === undefined || status === undefined) return warnings;
    const { error = "no answer in time", evictsBy, unreadable } = status;
    const percent = Math.round(100 * backing.fullness);
    const lagMs = backing.lagMs(nowMs);
    const waiting = `${backing.backlog.size} changed sessions wait, in ${percent} % of their room`;
    const isFailing = this.#failures.lasts(readsFailed + writesFailed, nowMs);
    if (!backing.isReachable) {
      warn(
        "backing_down",
        `the backing store ${url} cannot be used (${error}), so sessions that are not in memory ` +
          `fail; ${waiting}: check that it runs, its address and its password`,
      );
    } else if (isFailing || lagMs >= limits.backingLagWarnMs) {
      const fact = isFailing ? `fails requests (${error})` : `is ${Math.round(lagMs)} ms behind`;
      warn(
        "backing_lags",
        `the backing store ${url} ${fact}; ${waiting}: look at its nodes and load`,
      );
    }
    if (percent >= 100) {
      warn(
        "backlog_full",
        "writes are refused, since too many changes wait for the backing store: bring it back, " +
          "and raise sessions.bytesMax to outlast a longer outage",
      );
    }
    if (this.#losses.lasts(storeLosses, nowMs)) {
      warn(
        "backing_emptied",
        `the backing store ${url} has lost its content, and gets back only the sessions that are ` +
          "in memory: turn on its persistence or give it replicas",
      );
    }
    if (this.#unreadable.lasts(unreadable.foreign + unreadable.damaged, nowMs)) {
      warn(
        "backing_unreadable",
        `of the values in the backing store ${unreadable.foreign} were sealed with an unknown key ` +
          `and ${unreadable.damaged} damaged: put the key of that time back as an open key`,
      );
    }
    if (evictsBy !== undefined) {
      warn(
        "backing_evicts",
        `the backing store ${url} drops sessions and logouts when it is full (${evictsBy}): set ` +
          "its maxmemory-policy to noeviction",
      );
    }
    return warnings;
  }
}

function hasUnbackedPeers({ peers }: Replica, nowMs: number): boolean {
  const sinceMs = nowMs - limits.backingLagWarnMs;
  return [...peers.up()].some(
    ({ isBacked, listRequest }) => !isBacked && listRequest.upSinceMs < sinceMs,
  );
}

/** Detects a counter that has grown lately, however little. */
class Recent {
  #count = 0;
  #grewMs = Number.NEGATIVE_INFINITY;

  lasts(count: number, nowMs: number): boolean {
    if (count > this.#count) this.#grewMs = nowMs;
    this.#count = count;
    return nowMs < this.#grewMs + limits.backingHarmWarnMs;
  }
}
