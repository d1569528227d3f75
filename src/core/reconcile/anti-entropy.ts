import { backOffMs } from "../../base/back-off.ts";
import { digestNodesOf, rangesOf } from "../../protocol/datagram-room.ts";
import {
  type Digest,
  type DigestNode,
  type LeafDigest,
  type Leaves,
  Tag,
  type TrieRange,
} from "../../protocol/frames.ts";
import type { Peer } from "../membership/peer.ts";
import type { Uses } from "../membership/uses.ts";
import { holdsMore, mayKnowMore } from "../peer-view.ts";
import { leafLevel } from "../store/digest/digest-trie.ts";
import { compareHashes } from "../store/digest/stubs.ts";
import type { Store } from "../store/store.ts";
import { limits as streamLimits } from "../stream/limits.ts";
import type { OutgoingStream } from "../stream/outgoing-stream.ts";
import { syncEventsOf } from "../stream/peer-stream.ts";
import { noteEqual } from "./delivery.ts";
import type { IncomingTransfer } from "./incoming-transfer.ts";
import { digestOfLeaf, framesOfLeaves, rangesAhead } from "./leaf-digest.ts";
import { limits } from "./limits.ts";
import type { Puller } from "./puller.ts";
import { roundsOf } from "./rounds.ts";

interface Parts extends Uses<"peers" | "outbox" | "budget" | "counters" | "phase"> {
  readonly store: Store;
  readonly puller: Puller;
  readonly stream: OutgoingStream;
  readonly join: { readonly isComparing: boolean };
}

/** The level of the first digest of a slice; see `#compareSlice`. */
const sliceLevel = 2;

/** A part of the trie that differs between two nodes, and which of them has anything in it. */
interface Difference {
  readonly range: TrieRange;
  readonly iHave: boolean;
  readonly peerHas: boolean;
}

/**
 * Compares digests to find whatever the stream and its repairs have missed. Every heartbeat carries
 * the root hash of its sender's trie. If a peer's root differs for longer than repair needs, a
 * round walks down the trie: each side answers a list of hashes with its own hashes one level
 * below, for the nodes that differ. At the leaves the records are listed, and each side pulls those
 * that differ. Rounds are stateless: an answer depends only on the digest message and the local
 * trie. A lost datagram ends the round, and the next heartbeat begins another.
 *
 * A node that writes faster than its rate limit differs from its peers until it has caught up. Full
 * rounds would repeatedly transfer its unsent changes past the rate limit, and slow down local
 * reads. So such a node compares only a sixteenth of the trie at a time, and skips leaves with
 * unsent changes.
 *
 * Based on Demers et al. 1987 ("Epidemic Algorithms for Replicated Database Maintenance"), with the
 * Merkle trees of Dynamo (2007).
 */
export class AntiEntropy {
  readonly #parts: Parts;
  #nextRoundMs = 0;
  #everyMs: number = limits.roundEveryMs;
  #patienceMs: number = streamLimits.mismatchMs;
  #hurries = false;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Compares root digests. Returns whether the peer holds every write that this node has seen. */
  compare(peer: Peer, nowMs: number): boolean {
    const rounds = roundsOf(peer);
    if (peer.digest.low !== rounds.digestLow) rounds.digestChangedMs = nowMs;
    rounds.digestLow = peer.digest.low;
    const equal = this.#isEqual(peer);
    if (equal) {
      noteEqual(peer, 0, 0);
      rounds.equalMs = nowMs;
      syncEventsOf(peer).converged();
      rounds.mismatchSinceMs = Number.POSITIVE_INFINITY;
      rounds.roundPauseMs = limits.roundEveryMs;
      rounds.stalledPulls.clear();
      rounds.stalledOffers.clear();
    } else if (rounds.mismatchSinceMs === Number.POSITIVE_INFINITY) rounds.mismatchSinceMs = nowMs;
    if (!equal) syncEventsOf(peer).differs(false);
    // After evictions, equal digests show only that both know the same records.
    return equal && !this.#parts.store.eviction.hasEvicted && peer.stubs === 0;
  }

  /** Handles a peer coming up. Unless it is empty or equal, either side may lack sessions. */
  meet(peer: Peer): void {
    const hasNothing = peer.phase === "joining" && peer.count === 0;
    if (hasNothing || this.#isEqual(peer)) syncEventsOf(peer).converged();
    else roundsOf(peer).markOutOfSync();
    syncEventsOf(peer).differs(true);
  }

  /** Starts a round without delay after repair has failed, unless the digests are equal. */
  suspect(peer: Peer, nowMs: number): void {
    const rounds = roundsOf(peer);
    if (this.#isEqual(peer)) return;
    rounds.markOutOfSync();
    rounds.mismatchSinceMs = Math.min(rounds.mismatchSinceMs, nowMs - streamLimits.mismatchMs);
  }

  /**
   * Schedules a round for what the peer sent before this node met it, which repair does not cover.
   * The round waits just long enough for the peer to verify this node.
   */
  metLate(peer: Peer, nowMs: number): void {
    const rounds = roundsOf(peer);
    if (this.#isEqual(peer)) return;
    rounds.markOutOfSync();
    const sinceMs = nowMs + limits.lateMismatchMs - streamLimits.mismatchMs;
    rounds.mismatchSinceMs = Math.min(rounds.mismatchSinceMs, sinceMs);
  }

  /** Speeds up rounds before this node leaves, and lets them carry unsent changes too. */
  hurry(patienceMs: number, everyMs: number): void {
    this.#hurries = true;
    this.#patienceMs = patienceMs;
    this.#everyMs = everyMs;
    this.#nextRoundMs = 0;
    for (const peer of this.#parts.peers.all()) roundsOf(peer).compareSoon();
  }

  tick(nowMs: number): void {
    if (!this.isEnabled || nowMs < this.#nextRoundMs || this.#parts.store.isSweeping) return;
    const peer = this.#mismatched(nowMs);
    if (peer === undefined) return;
    const budgetMs = this.#hurries ? nowMs : this.#parts.budget.spend(limits.roundDatagrams, nowMs);
    this.#nextRoundMs = Math.max(nowMs, budgetMs) + this.#everyMs;
    roundsOf(peer).nextRoundMs = nowMs + roundsOf(peer).roundPauseMs;
    if (!this.#isBehind(nowMs)) this.#compareAll(peer, nowMs);
    else if (nowMs >= roundsOf(peer).nextSliceMs) this.#compareSlice(peer, nowMs);
    else this.#parts.counters.reconcile.roundsPutOff += 1;
  }

  #compareAll(peer: Peer, nowMs: number): void {
    this.#parts.counters.reconcile.rounds += 1;
    syncEventsOf(peer).roundBegun();
    // The difference may come from datagrams that exceeded the path MTU.
    peer.path.startProbing(nowMs);
    this.#sendDigests(peer, 0, [{ prefix: 0, children: this.#parts.store.trie.children(0, 0) }]);
  }

  /**
   * Compares one slice. The round starts at the level from which this node, not the peer, gets to
   * judge the leaves: only this node knows which of them have unsent changes.
   */
  #compareSlice(peer: Peer, nowMs: number): void {
    const rounds = roundsOf(peer);
    this.#parts.counters.reconcile.slices += 1;
    rounds.nextSliceMs = nowMs + limits.sliceEveryMs;
    const first = rounds.slice * 16;
    rounds.slice = (rounds.slice + 1) % 16;
    const nodes: DigestNode[] = [];
    for (let prefix = first; prefix < first + 16; prefix++) {
      nodes.push({ prefix, children: this.#parts.store.trie.children(sliceLevel, prefix) });
    }
    this.#sendDigests(peer, sliceLevel, nodes);
  }

  /** A node that joins without a state of its own pulls everything, and compares nothing. */
  get isEnabled(): boolean {
    return this.#parts.phase() !== "joining" || this.#parts.join.isComparing;
  }

  get dueMs(): number {
    let dueMs = Number.POSITIVE_INFINITY;
    if (!this.isEnabled) return dueMs;
    for (const peer of this.#parts.peers.all()) {
      if (!this.#eligible(peer)) continue;
      dueMs = Math.min(dueMs, this.#dueMsOf(peer));
    }
    return Math.max(dueMs, this.#nextRoundMs);
  }

  onDigest(peer: Peer, digest: Digest, nowMs: number): void {
    this.#parts.counters.reconcile.digestsReceived += 1;
    const rounds = roundsOf(peer);
    if (digest.level === 0) rounds.begunByPeerMs = nowMs;
    // A slice says nothing about the rest of the trie, where a lost write may be.
    const isSlice =
      digest.level === sliceLevel && nowMs >= rounds.begunByPeerMs + limits.roundEveryMs;
    if (digest.level > 0 && !isSlice) syncEventsOf(peer).roundAnswered();
    const isBehind = this.#isBehind(nowMs);
    const isLeaving = peer.phase === "leaving";
    const isPutOff = digest.level === 0 && isBehind && !isLeaving;
    // Differences during an expiry sweep are temporary, but a leaving peer cannot wait for it.
    if (isPutOff || (this.#parts.store.isSweeping && !isLeaving)) {
      this.#parts.counters.reconcile.roundsPutOff += 1;
      return;
    }
    const next: DigestNode[] = [];
    const leaves: LeafDigest[] = [];
    const wanted: TrieRange[] = [];
    const offered: TrieRange[] = [];
    for (const node of digest.nodes) {
      for (const { range, iHave, peerHas } of this.#differing(peer, digest.level, node, nowMs)) {
        const isShared = iHave && peerHas;
        const isLeaf = range.level === leafLevel;
        if (isLeaf && isBehind && this.#hasUnsent(range.prefix)) continue;
        const told =
          isShared && isLeaf && this.#mayListLeaf(peer, nowMs)
            ? digestOfLeaf(this.#parts.store, range.prefix)
            : undefined;
        if (told !== undefined) {
          leaves.push(told);
          rounds.leavesTold += 1;
        }
        // A subtree that one side lacks altogether is not worth walking.
        else if (!isShared || isLeaf || range.level === digest.level) {
          if (peerHas) wanted.push(range);
          if (iHave) offered.push(range);
        } else if (next.length < limits.digestNodesPerRoundMax) {
          const { level, prefix } = range;
          next.push({ prefix, children: this.#parts.store.trie.children(level, prefix) });
        }
      }
    }
    // Only an answered round ends the doubts of a peer that gets this node's heartbeats late.
    if (digest.level === 0 && next.length + wanted.length + offered.length === 0)
      next.push({ prefix: 0, children: this.#parts.store.trie.children(1, 0) });
    this.#sendDigests(peer, digest.level + 1, next);
    for (const some of framesOfLeaves(leaves, peer.path.datagramBytes)) {
      this.#parts.outbox.unicast(peer.address, [{ tag: Tag.leaves, leaves: some }]);
    }
    this.#exchange(peer, wanted, offered, nowMs);
  }

  /**
   * Returns the differing children of a trie node. If most of its leaves differ and the limit on
   * listed leaves is reached, returns the node itself, since one range is shorter than many.
   */
  #differing(peer: Peer, level: number, node: DigestNode, nowMs: number): Difference[] {
    const mine = this.#parts.store.trie.children(level, node.prefix);
    const differing: Difference[] = [];
    for (let child = 0; child < 16; child++) {
      const [high, low] = [mine[child * 2], mine[child * 2 + 1]];
      const [peerHigh, peerLow] = [node.children[child * 2], node.children[child * 2 + 1]];
      if (high === peerHigh && low === peerLow) {
        noteEqual(peer, level + 1, node.prefix * 16 + child);
        continue;
      }
      const range = { level: level + 1, prefix: node.prefix * 16 + child };
      const [iHave, peerHas] = [high !== 0 || low !== 0, peerHigh !== 0 || peerLow !== 0];
      differing.push({ range, iHave, peerHas });
    }
    const isMost = level + 1 === leafLevel && differing.length > 8;
    if (!isMost || this.#isBehind(nowMs) || this.#mayListLeaf(peer, nowMs)) return differing;
    return [
      {
        range: { level, prefix: node.prefix },
        iHave: differing.some(({ iHave }) => iHave),
        peerHas: differing.some(({ peerHas }) => peerHas),
      },
    ];
  }

  /** The last step of a round: finds the records that differ in these leaves. */
  onLeaves(peer: Peer, { leaves }: Leaves, nowMs: number): void {
    this.#parts.counters.reconcile.digestsReceived += 1;
    const wanted: TrieRange[] = [];
    const offered: TrieRange[] = [];
    const isBehind = this.#isBehind(nowMs);
    for (const theirs of leaves) {
      if (isBehind && this.#hasUnsent(theirs.leaf)) continue;
      const mine = digestOfLeaf(this.#parts.store, theirs.leaf);
      wanted.push(...rangesAhead(theirs, mine));
      if (mine !== undefined) offered.push(...rangesAhead(mine, theirs));
      else if (this.#parts.store.nextLeaf(theirs.leaf, theirs.leaf + 1) === theirs.leaf) {
        offered.push({ level: leafLevel, prefix: theirs.leaf });
      }
    }
    this.#exchange(peer, wanted, offered, nowMs);
  }

  #exchange(
    peer: Peer,
    wanted: readonly TrieRange[],
    offered: readonly TrieRange[],
    nowMs: number,
  ): void {
    this.offer(peer, offered);
    roundsOf(peer).stalledOffers.note(offered, this.#parts.store, nowMs);
    roundsOf(peer).stalledPulls.note(wanted, this.#parts.store, nowMs);
    this.pull(peer, wanted, nowMs);
  }

  offer(peer: Peer, offered: readonly TrieRange[]): void {
    const perFrame = rangesOf(peer.path.datagramBytes);
    for (let index = 0; index < offered.length; index += perFrame) {
      const ranges = offered.slice(index, index + perFrame);
      this.#parts.outbox.unicast(peer.address, [{ tag: Tag.offer, ranges }]);
    }
  }

  /**
   * Pulls differing or offered ranges. A leaving cache pulls only from leaving peers. Newer peers
   * send it no notices, so their records would count as unsaved and fill its backlog on eviction.
   */
  pull(peer: Peer, ranges: readonly TrieRange[], nowMs: number): void {
    const isLeavingCache = this.#hurries && this.#parts.store.isCache;
    if (!isLeavingCache || peer.phase === "leaving") this.#parts.puller.pull(peer, ranges, nowMs);
  }

  /** Runs the merge of transferred records, and notes whether some were unknown here. */
  take<Result>(peer: Peer, merge: () => Result): Result {
    const { live, stubs } = this.#parts.store;
    const count = () => live.countWith("") + (mayKnowMore(peer) ? stubs.size : 0);
    const known = count();
    const result = merge();
    if (count() > known && this.#parts.phase() !== "joining") syncEventsOf(peer).tookUnknown();
    return result;
  }

  /** Backs off the rounds with a peer while its transfers change nothing, unless misses wait for it. */
  ended(transfer: IncomingTransfer, completed: boolean): void {
    const { peer, changes } = transfer;
    if (!completed) syncEventsOf(peer).tookOld();
    if (!completed && holdsMore(peer)) syncEventsOf(peer).showedMore();
    const rounds = roundsOf(peer);
    rounds.roundPauseMs =
      changes > 0 || holdsMore(peer)
        ? limits.roundEveryMs
        : backOffMs(rounds.roundPauseMs, 1, limits.roundEveryMsMax);
  }

  /** The peer whose round has been due for longest. */
  #mismatched(nowMs: number): Peer | undefined {
    let longest: Peer | undefined;
    for (const peer of this.#parts.peers.all()) {
      if (!this.#eligible(peer)) continue;
      const dueMs = this.#dueMsOf(peer);
      if (nowMs < dueMs) continue;
      if (longest === undefined || dueMs < this.#dueMsOf(longest)) longest = peer;
    }
    return longest;
  }

  #isBehind(nowMs: number): boolean {
    return !this.#hurries && this.#parts.stream.isBehind(nowMs);
  }

  /** Whether an unsent local change explains why the leaf differs. */
  #hasUnsent(leaf: number): boolean {
    return this.#parts.store.records.hasUnsent(leaf);
  }

  /**
   * Limits how many leaves a round lists. One digest leads to several more, so two large stores
   * that have little in common would send each other megabytes at once. Beyond the limit whole
   * leaves are pulled, in transfers that their receiver paces.
   */
  #mayListLeaf(peer: Peer, nowMs: number): boolean {
    const rounds = roundsOf(peer);
    if (nowMs >= rounds.leavesToldSinceMs + limits.roundEveryMs) {
      rounds.leavesToldSinceMs = nowMs;
      rounds.leavesTold = 0;
    }
    // After a restore from disk, pulling whole leaves would mostly transfer known records.
    const most = this.#parts.join.isComparing
      ? limits.leavesToldRejoiningMax
      : limits.leavesToldPerRoundMax;
    return rounds.leavesTold < most;
  }

  #isEqual({ digest, phase, count }: Peer): boolean {
    // A peer that has yet to read its disk has the digest of an empty store, and counts one record.
    if (phase === "joining" && count > 0 && digest.high === 0 && digest.low === 0) return false;
    return compareHashes(digest, this.#parts.store.trie.root) === 0;
  }

  #dueMsOf(peer: Peer): number {
    const rounds = roundsOf(peer);
    // Digests differ while a large session is on its way, and a round would send it a second time.
    const isUrgent = this.#hurries || mayKnowMore(peer);
    const largeMs = isUrgent ? Number.NEGATIVE_INFINITY : this.#parts.stream.largeBlocks.lastSeenMs;
    const sinceMs = Math.max(rounds.mismatchSinceMs, largeMs);
    return Math.max(sinceMs + this.#patienceMs, rounds.nextRoundMs);
  }

  #eligible(peer: Peer): boolean {
    const isAsked = peer.phase === "ready" || (peer.phase === "joining" && mayKnowMore(peer));
    if (peer.state !== "up" || !isAsked || peer.clock.isApart || peer.isBacked) return false;
    return !this.#parts.puller.isPulling(peer);
  }

  #sendDigests(peer: Peer, level: number, nodes: readonly DigestNode[]): void {
    const perFrame = digestNodesOf(peer.path.datagramBytes);
    for (let index = 0; index < nodes.length; index += perFrame) {
      const some = nodes.slice(index, index + perFrame);
      this.#parts.outbox.unicast(peer.address, [{ tag: Tag.digest, level, nodes: some }]);
    }
  }
}
