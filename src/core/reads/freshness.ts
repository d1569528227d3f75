import { limits as protocolLimits } from "../../protocol/limits.ts";
import type { Evidence } from "../membership/evidence.ts";
import type { Peer } from "../membership/peer.ts";
import type { Uses } from "../membership/uses.ts";
import {
  hasMissedWritesOf,
  holdsUnsaved,
  isHeardAndAhead,
  owesCommit,
  readDutyIfReachable,
  readDutyIfUnreachable,
} from "../peer-view.ts";
import type { Partitions } from "../reconcile/partitions.ts";
import { limits } from "./limits.ts";
import { ReadQuorum } from "./read-quorum.ts";
import { chooseSources } from "./read-sources.ts";
import type { Receipts } from "./receipts.ts";

interface Parts extends Uses<"nodesMin" | "peers" | "phase"> {
  readonly receipts: Receipts;
  readonly evidence: Pick<Evidence, "introducedMs" | "hasMinimum" | "isOutlived" | "searchedMs">;
  readonly partitions: Pick<Partitions, "isMerging">;
}

/**
 * Decides whether this node may answer from memory, by what `Receipts` has learnt from the peers.
 * It may not while it is behind a peer, which means that
 * - the peer's writes do not wait for this node,
 * - writes that the peer has acknowledged to its clients are still being repaired,
 * - repair has given up on some of them, and anti-entropy has not brought them yet, or
 * - this node is joining, and the peer has acknowledged writes before.
 *
 * A node that was paused may have been left out without noticing, so it first asks every peer,
 * including those that started or returned in the meantime. A joining node first contacts the
 * members: until then their writes do not wait for it, nor its writes for them. A peer that does
 * not answer in time counts as unreachable. The other peers answer in its place until anti-entropy
 * has had time to run, since its writes waited for them.
 */
export class Freshness {
  /** The peers to ask before a command runs, or undefined while they are not known yet. */
  sources: readonly Peer[] | undefined = [];
  readonly quorum: ReadQuorum;
  readonly #parts: Parts;
  /** The end of the last pause long enough for a new member to start writing unnoticed. */
  #absentMs = Number.NEGATIVE_INFINITY;
  /** The end of the last pause long enough for peers to take this node for dead. */
  #wokenMs = Number.NEGATIVE_INFINITY;
  /** Since when this node has been, or may have been, behind a ready peer; else Infinity. */
  #behindMs = Number.POSITIVE_INFINITY;
  /** Since when `Partitions.isMerging` has held. It has its own timeout, as merges may be long. */
  #mergingMs = Number.POSITIVE_INFINITY;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.quorum = new ReadQuorum(parts);
  }

  resumed(pausedMs: number, nowMs: number): void {
    this.#behindMs = nowMs;
    if (pausedMs >= limits.meetingMs) this.#absentMs = nowMs;
    // Peers count the silence from this node's last heartbeat before the pause.
    if (pausedMs + protocolLimits.heartbeatMs >= protocolLimits.downAfterMs) this.#wokenMs = nowMs;
    this.sources = undefined;
  }

  /**
   * Whether a joining node must not take this one's state for complete. That ends after a while, or
   * a node that stays behind would keep others from ever getting ready.
   */
  isCatchingUp(asker: Peer, nowMs: number): boolean {
    // A new node cannot know that this node waits for a newer disk, and would show what it is given.
    const { evidence } = this.#parts;
    const isNew = !asker.formerRuns?.length;
    if (isNew && evidence.isOutlived && nowMs < evidence.searchedMs()) return true;
    const isRecent = (sinceMs: number) =>
      sinceMs <= nowMs && nowMs < sinceMs + protocolLimits.cautionMs;
    // A node may acknowledge writes while it joins, before it has met this one.
    const isMissed = (peer: Peer) =>
      peer !== asker && isRecent(peer.upSinceMs) && hasMissedWritesOf(peer);
    const hasMissed = this.#parts.peers.up().some(isMissed);
    return hasMissed || isRecent(this.#behindMs) || isRecent(this.#mergingMs);
  }

  /** Whether reads wait for peers, or some are up and none has answered since the last pause. */
  get awaitsPeers(): boolean {
    if (this.sources === undefined) return true;
    return !this.#parts.receipts.isAnsweredSincePause && !this.#parts.peers.up().next().done;
  }

  tick(nowMs: number): void {
    const { receipts } = this.#parts;
    const isJoining = this.#parts.phase() === "joining";
    const newcomers = this.#newcomers(nowMs);
    const ahead = this.#lateAfterWaking(nowMs);
    let asksOthers = newcomers.length > 0;
    let isUnsure = isJoining && nowMs < this.#parts.evidence.introducedMs(limits.meetingMs);
    isUnsure ||= nowMs < this.#absentMs + limits.meetingMs && newcomers.some(owesCommit);
    for (const peer of this.#parts.peers.all()) {
      const duty = receipts.reaches(peer)
        ? readDutyIfReachable(peer, isJoining)
        : readDutyIfUnreachable(peer, receipts.leftOutMs, nowMs);
      if (duty === "ask") ahead.push(peer);
      asksOthers ||= duty === "ask_others";
      isUnsure ||= duty === "wait";
    }
    const substitutes = asksOthers ? receipts.inReach() : [];
    this.sources = isUnsure ? undefined : chooseSources({ ahead, substitutes, holdsUnsaved });
    const quorum = this.quorum.update(nowMs);
    if (quorum.length > 0) this.sources &&= [...new Set([...this.sources, ...quorum])];
    const isBehind = !isJoining && (isUnsure || ahead.some(isReady) || substitutes.some(isReady));
    this.#behindMs = isBehind ? Math.min(this.#behindMs, nowMs) : Number.POSITIVE_INFINITY;
    const isMerging = !isJoining && this.#parts.partitions.isMerging;
    this.#mergingMs = isMerging ? Math.min(this.#mergingMs, nowMs) : Number.POSITIVE_INFINITY;
  }

  /**
   * A node that is short of CPU needs seconds for the datagrams that a long pause has queued, so all
   * its questions time out. It keeps asking the peers that it hears, since its memory is outdated.
   */
  #lateAfterWaking(nowMs: number): Peer[] {
    const { peers, receipts } = this.#parts;
    if (nowMs >= this.#wokenMs + limits.wakingMs || receipts.inReach().length > 0) return [];
    // The queue may have heartbeats of peers that have died since, so silence ends the wait.
    const sinceMs = Math.max(this.#wokenMs, nowMs - protocolLimits.pingAfterMs);
    return [...peers.up()].filter((peer) => isHeardAndAhead(peer, sinceMs));
  }

  /** The peers that this node has heard since a long pause, and had not verified before. */
  #newcomers(nowMs: number): readonly Peer[] {
    const sinceMs = this.#absentMs;
    if (nowMs >= sinceMs + protocolLimits.cautionMs) return [];
    return [...this.#parts.peers.all()].filter(({ state, lastHeardMs, upSinceMs }) =>
      state === "up" ? upSinceMs >= sinceMs : lastHeardMs >= sinceMs,
    );
  }
}

function isReady({ phase }: Peer): boolean {
  return phase === "ready";
}
