import type { Replica } from "../../core/replica.ts";
import { limits } from "../limits.ts";
import type { BackingLink } from "../storage/backing-link.ts";
import { Growth } from "./growth.ts";
import { Harm } from "./harm.ts";
import type { Warning } from "./warnings.ts";

/** Warns of problems with the backing store. `link` is undefined on a node without one. */
export class BackingWarnings {
  readonly #foreign = new Growth();
  readonly #losses = new Harm(limits.backingHarmWarnMs);
  readonly #rollbacks = new Harm(limits.backingHarmWarnMs);
  readonly #voids = new Harm(limits.backingTooOldWarnMs);
  readonly #failures = new Growth();
  readonly #unreadable = new Harm(limits.backingHarmWarnMs);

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
          "others have evicted: give all the same backing.url, or run sessioncast preload before " +
          "the last one restarts without it",
      );
    }
    if (backing === undefined || link?.status === undefined) return warnings;
    const { error = "no answer in time", evictsBy, unreadable, shardsDown } = link.status;
    const percent = Math.round(100 * backing.fullness);
    const lagMs = backing.lagMs(nowMs);
    const waiting = `${backing.backlog.size} changed sessions are queued (${percent} % of the limit)`;
    // A large session is retried too rarely for the counter to grow steadily.
    const isFailing =
      this.#failures.lasts(readsFailed + writesFailed, nowMs) ||
      (backing.hasFailedSaves && lagMs >= limits.backingLagWarnMs);
    if (!backing.isReachable) {
      warn(
        "backing_down",
        `the backing store ${url} cannot be used (${error}), so sessions that are not in memory ` +
          `fail; ${waiting}: check that it runs, its address and its password`,
      );
    } else if (shardsDown.length > 0) {
      const each = shardsDown.map(
        ({ name, error: why, share }) =>
          `${name} with ${Math.round(100 * share)} % of the keys (${why})`,
      );
      warn(
        "backing_shard_down",
        `a part of the backing store does not answer, so its sessions that are not in memory fail: ` +
          `${each.join(", ")}; ${waiting}: bring it back, or let a replica take over`,
      );
    } else if (isFailing || lagMs >= limits.backingLagWarnMs) {
      const fact = isFailing ? `fails requests (${error})` : `is ${Math.round(lagMs)} ms behind`;
      const isFull = isFailing && /\bOOM\b/.test(error);
      const remedy = isFull ? "raise its maxmemory" : "look at its nodes and load";
      warn("backing_lags", `the backing store ${url} ${fact}; ${waiting}: ${remedy}`);
    }
    if (percent >= 100) {
      warn(
        "backlog_full",
        "writes are refused, since too many changes wait for the backing store: bring it back, " +
          "and raise sessions.bytesMax to outlast a longer outage",
      );
    }
    warnings.push(
      ...this.#lossWarnings(link, storeLosses, url, nowMs),
      ...strangerWarnings(link, nowMs),
    );
    if (this.#unreadable.lasts(unreadable.foreign + unreadable.damaged, nowMs)) {
      warn(
        "backing_unreadable",
        `of the values in the backing store ${unreadable.foreign} were sealed with an unknown key ` +
          `and ${unreadable.damaged} damaged, so these sessions fail until they are saved again: ` +
          "add the key that wrote them to the key file as an open key",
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

  #lossWarnings(link: BackingLink, storeLosses: number, url: string, nowMs: number): Warning[] {
    const { loss, rollbacks, voids } = link;
    const warnings: Warning[] = [];
    const isRecent = this.#rollbacks.lasts(rollbacks, nowMs) && loss !== undefined;
    if (this.#losses.lasts(storeLosses, nowMs) || (isRecent && loss.fromMs === 0)) {
      const text =
        `the backing store ${url} has lost its content${isRecent ? ` on ${loss.shard}` : ""}, and ` +
        "gets back only the sessions that are in memory: turn on its persistence or give it replicas";
      warnings.push({ code: "backing_emptied", text });
    }
    if (isRecent && loss.fromMs > 0) {
      const [from, until] = [loss.fromMs, loss.untilMs].map((ms) => new Date(ms).toJSON());
      const text =
        `the backing store has rolled back on ${loss.shard}, and the nodes save again what ` +
        `they have in memory. Other writes and logouts from ${from} to ${until} may be lost: repeat ` +
        "the revocations of that time";
      warnings.push({
        code: "backing_rolled_back",
        text,
        about: [loss.shard, rollbacks.toFixed()],
      });
    }
    if (this.#voids.lasts(voids, nowMs)) {
      const text =
        `the content of the backing store ${url} was older than sessions.tombstoneRetentionMs, and ` +
        "is ignored, since it may lack logouts: to use it anyway, run HDEL sc:<cluster>:meta " +
        "void there";
      warnings.push({ code: "backing_too_old", text });
    }
    return warnings;
  }
}

function strangerWarnings({ strangers }: BackingLink, nowMs: number): Warning[] {
  const names = [...strangers].flatMap(([writer, sinceMs]) =>
    nowMs < sinceMs + limits.backingStrangerMs ? [] : writer.replace(/^\S* /, "").slice(0, 64),
  );
  if (names.length === 0) return [];
  const text =
    `${names.sort().join(", ")} use the same backing store, but this node has never met them, so ` +
    "locks are not exclusive and logouts take 10 s: let UDP pass between them, or give another " +
    "site its own cluster name";
  return [{ code: "backing_shared", text, about: names }];
}

function hasUnbackedPeers({ peers }: Replica, nowMs: number): boolean {
  const sinceMs = nowMs - limits.backingLagWarnMs;
  return peers.up().some(({ isBacked, upSinceMs }) => !isBacked && upSinceMs < sinceMs);
}
