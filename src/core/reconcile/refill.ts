import type { TrieRange } from "../../protocol/frames.ts";
import type { Hash64 } from "../../session/fingerprint.ts";
import type { Peer } from "../membership/peer.ts";
import type { Uses } from "../membership/uses.ts";
import { leafLevel } from "../store/digest/digest-trie.ts";
import { compareHashes, isUnknown } from "../store/digest/stubs.ts";
import { limits } from "./limits.ts";
import type { PullParts } from "./record-pull.ts";

type Parts = PullParts & Uses<"counters">;

/** One pass over all stubs, with one peer. */
interface Pass {
  /** The state of both nodes when the pass began. */
  root: Hash64;
  peerStubs: number;
  peerCount: number;
  inserted: number;
  /** The row of the stub that was looked at last, and how many rows are left. */
  row: number;
  left: number;
  startMs: number;
}

/**
 * Replaces stubs with their records once capacity is free again: stubs that a joining node got from a
 * full donor, and stubs of records that were evicted during a past peak. Refilling starts well
 * below the memory limit and stops just short of it (see store/eviction/capacity.ts), so that a node does
 * not alternate between evicting and refilling. It is unknown which records a peer holds, so each
 * leaf with stubs is pulled once, and again only after a change. So an idle cluster goes quiet, and
 * a record that no node has any more is requested at most once a minute.
 */
export class Refill {
  readonly #parts: Parts;
  readonly #passes = new WeakMap<Peer, Pass>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Pulls the next leaves from the peer. Called on each of its heartbeats. */
  from(peer: Peer, nowMs: number): void {
    const { store, puller, counters } = this.#parts;
    if (store.stubs.size === 0 || !store.canRefill || puller.active) return;
    if (peer.state !== "up" || peer.phase !== "ready" || peer.count === 0) return;
    const pass = this.#passWith(peer, nowMs);
    const ranges = this.#next(pass);
    if (ranges.length === 0) return;
    counters.reconcile.refills += 1;
    puller.pull(peer, ranges, nowMs);
  }

  /** Forces another pass, after a transfer failed or skipped records. */
  failed(peer: Peer): void {
    const pass = this.#passes.get(peer);
    if (pass !== undefined) pass.inserted = -1;
  }

  #passWith(peer: Peer, nowMs: number): Pass {
    const { stubs, trie } = this.#parts.store;
    const { inserted } = stubs;
    const now = { root: trie.root, peerStubs: peer.stubs, peerCount: peer.count, inserted };
    const pass = this.#passes.get(peer);
    if (pass !== undefined) {
      // If the peer merely has fewer stubs, their sessions may have ended.
      const hasTakenIn = peer.stubs < pass.peerStubs && peer.count > pass.peerCount;
      const isNews = pass.inserted !== inserted || hasTakenIn;
      if (!isNews && compareHashes(pass.root, now.root) === 0) return pass;
      // If only the digest has changed, the next pass is not urgent.
      const pauseMs = isNews ? limits.roundEveryMs : limits.roundEveryMsMax;
      if (nowMs < pass.startMs + pauseMs) return pass;
    }
    // A pass that is still under way is replaced too, so that its remaining rows are not pulled twice.
    const next = { ...now, row: pass?.row ?? 0, left: stubs.rows, startMs: nowMs };
    this.#passes.set(peer, next);
    return next;
  }

  #next(pass: Pass): TrieRange[] {
    const { stubs, room } = this.#parts.store;
    const leaves = new Set<number>();
    const leftMin = Math.max(0, pass.left - limits.refillRowsMax);
    for (; pass.left > leftMin && leaves.size < limits.refillRangesMax; pass.left--) {
      pass.row = (pass.row + 1) % stubs.rows;
      const stub = stubs.evictedAt(pass.row);
      // A stub without a fingerprint waits for anti-entropy: maybe nobody has its record.
      if (stub === undefined || isUnknown(stub)) continue;
      if (room.takes(stub.bytes)) leaves.add(stub.idHash.high >>> 16);
    }
    return [...leaves].map((prefix) => ({ level: leafLevel, prefix }));
  }
}
