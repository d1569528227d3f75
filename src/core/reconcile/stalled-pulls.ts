import { lru } from "../../base/lru.ts";
import type { TrieRange } from "../../protocol/frames.ts";
import type { Hash64 } from "../../session/fingerprint.ts";
import { isWithin, leavesOf, recordLevel } from "../store/digest/digest-trie.ts";
import { compareHashes } from "../store/digest/stubs.ts";
import type { Store } from "../store/store.ts";
import { limits } from "./limits.ts";

interface Pull {
  /** The local hash of the range when it was pulled. */
  readonly own: Hash64;
  readonly sinceMs: number;
  readonly askedMs: number;
  readonly times: number;
}

/**
 * Detects stalled reconciliation: the same range is pulled round after round and never changes here.
 * Digests cannot show this, since under load they are rarely equal anyway. Writes that are merely in
 * flight affect a different range each time.
 */
export class StalledPulls {
  readonly #pulls = lru<number, Pull>(limits.stalledPullsMax);
  /** When a range last came up for the third time or more. That is a difference, but no stall yet. */
  repeatedMs = Number.NEGATIVE_INFINITY;
  #foundMs = Number.NEGATIVE_INFINITY;

  /** Records the ranges that a round is about to pull. */
  note(ranges: readonly TrieRange[], store: Store, nowMs: number): void {
    // A sample is enough, since a lasting difference shows up again.
    for (const range of ranges.slice(0, limits.stalledPullsPerFrame))
      this.#note(range, store, nowMs);
  }

  #note(range: TrieRange, store: Store, nowMs: number): void {
    const name = range.level * 2 ** 32 + range.prefix;
    const own = hashOf(store, range);
    const last = this.#pulls.peek(name);
    const isSame =
      last !== undefined &&
      compareHashes(last.own, own) === 0 &&
      nowMs < last.askedMs + limits.stalledPullGapMs;
    if (isSame && nowMs < last.askedMs + limits.roundEveryMs) return;
    const { sinceMs, times } = isSame ? last : { sinceMs: nowMs, times: 0 };
    this.#pulls.set(name, { own, sinceMs, askedMs: nowMs, times: times + 1 });
    if (times + 1 >= limits.differsAgainTimes) this.repeatedMs = nowMs;
    if (times + 1 >= limits.stalledPullTimes && nowMs >= sinceMs + limits.stalledPullMs) {
      this.#foundMs = nowMs;
    }
  }

  clear(): void {
    if (this.#pulls.size > 0) this.#pulls.clear();
    this.repeatedMs = Number.NEGATIVE_INFINITY;
    this.#foundMs = Number.NEGATIVE_INFINITY;
  }

  /** Whether a stalled range was detected recently. */
  isStalled(nowMs: number): boolean {
    return nowMs < this.#foundMs + limits.stalledPullGapMs;
  }
}

function hashOf(store: Store, range: TrieRange): Hash64 {
  if (range.level !== recordLevel) return store.trie.hashOf(range);
  const { first: leaf } = leavesOf(range);
  let [high, low] = [0, 0];
  for (const { idHash, fingerprint } of [
    ...store.records.ofLeaf(leaf),
    ...store.stubs.ofLeaf(leaf),
  ]) {
    if (!isWithin(range, idHash)) continue;
    high ^= fingerprint.high;
    low ^= fingerprint.low;
  }
  return { high, low };
}
