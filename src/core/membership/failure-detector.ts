import {
  type BootId,
  type PingRequest,
  type Suspect,
  Tag,
  type Vouch,
} from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { limits } from "./limits.ts";
import type { Peer, PeerEntry } from "./peer.ts";
import type { Uses } from "./uses.ts";

type Parts = Uses<"boot" | "peers" | "outbox" | "budget" | "prng" | "counters" | "heartbeat">;

/**
 * Decides which peers are down. A silent peer is pinged. If it stays silent it is suspected: the
 * group is told, so that the peer can refute it, and a few others are asked whether they can reach
 * it (the indirect pings of SWIM, Das et al. 2002). A peer that another node hears stays up, shown
 * as `vouched`; otherwise it is down. This verdict is local: no other node is told, and no data
 * depends on it. The boot id serves as SWIM's incarnation: a peer that was wrongly declared down
 * proves that it is alive.
 *
 * The detector also allows for the fault being local. A suspended process has heard nobody. A node
 * that hears none of several peers is more likely cut off than the only survivor (the local health
 * of Lifeguard, Dadgar et al. 2018), so it waits longer for them.
 */
export class FailureDetector {
  readonly #parts: Parts;
  /** A lower bound on the time of the next ping, suspicion or verdict. */
  dueMs = Number.POSITIVE_INFINITY;
  #refutedMs = Number.NEGATIVE_INFINITY;
  /** When this node stopped hearing all its peers, or Infinity. */
  #isolatedMs = Number.POSITIVE_INFINITY;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Whether several peers are all silent, so that this node's own network may be at fault. */
  get isolated(): boolean {
    return this.#isolatedMs < Number.POSITIVE_INFINITY;
  }

  /** Clears any suspicion of the peer, and vouches for it to the nodes that asked. */
  heard(peer: Peer): void {
    const { boot, suspicion, state } = peer;
    this.dueMs = Math.min(this.dueMs, nextMs(peer));
    if (this.isolated && state === "up") this.#endIsolation(peer.lastHeardMs);
    if (suspicion.suspected) {
      suspicion.suspected = false;
      // Writes made meanwhile may be missing on either side.
      this.#parts.peers.observer.peerWasSilent(peer);
      this.#parts.outbox.notify({ event: "peer_heard_again", peer: peer.who });
    }
    // A datagram of a peer that is not up may be a replay.
    if (suspicion.askers.size === 0 || state !== "up") return;
    for (const [asker, nonce] of suspicion.askers) this.#vouch(asker, boot, nonce);
    suspicion.askers.clear();
  }

  /**
   * Pings a peer whose heartbeats seem delayed. Pings are rate-limited: if this node is overloaded,
   * the heartbeat in each reply is delayed too, and would trigger another ping.
   */
  askTime({ address, clock, state }: Peer, nowMs: number): void {
    if (state !== "up" || nowMs < clock.pingDueMs) return;
    const budgetMs = this.#parts.budget.spendSpare(1, nowMs);
    clock.pingDueMs = Math.max(nowMs, budgetMs) + protocolLimits.pingAfterMs;
    this.#parts.counters.membership.pingsSent += 1;
    const nonce = clock.ask(() => this.#parts.prng.uint53(), nowMs);
    this.#parts.outbox.unicast(address, [{ tag: Tag.ping, nonce }]);
  }

  /** A peer suspects another peer, or this node. */
  onSuspect(peer: Peer, { boot }: Suspect, nowMs: number): void {
    if (boot !== this.#parts.boot) {
      const suspected = this.#parts.peers.get(boot);
      if (suspected !== undefined) suspected.suspicion.toldMs = nowMs;
      return;
    }
    if (nowMs < this.#refutedMs + limits.refuteEveryMs) return;
    this.#refutedMs = nowMs;
    // The heartbeat takes both paths, since one of them may be why this node is suspected.
    this.#parts.outbox.multicast([this.#parts.heartbeat()], []);
    this.#parts.budget.spend(2, nowMs);
    this.#parts.outbox.unicast(peer.address, [this.#parts.heartbeat()]);
  }

  /** A peer asks this node to ping another one. */
  onPingRequest(peer: Peer, { boot, nonce }: PingRequest, nowMs: number): void {
    const target = this.#parts.peers.get(boot);
    if (peer.state !== "up" || target?.state !== "up") {
      this.#parts.counters.membership.requestsRefused += 1;
    } else if (nowMs < target.lastHeardMs + protocolLimits.pingAfterMs) {
      this.#vouch(peer.boot, boot, nonce);
    } else if (target.suspicion.askers.size < limits.vouchAskersMax) {
      target.suspicion.askers.set(peer.boot, nonce);
      this.#ping(target);
    } else this.#parts.counters.membership.requestsRefused += 1;
  }

  /** Handles a report that a suspect is alive. Returns false if it matches no open suspicion. */
  onVouch(voucher: Peer, { boot, nonce }: Vouch, nowMs: number): boolean {
    const peer = this.#parts.peers.get(boot);
    if (voucher.state !== "up" || peer?.suspicion.suspected !== true) return false;
    if (nonce !== peer.suspicion.nonce) return false;
    peer.suspicion.vouchedMs = nowMs;
    return true;
  }

  tick(nowMs: number): void {
    if (nowMs < this.dueMs) return;
    this.dueMs = Number.POSITIVE_INFINITY;
    this.#detectIsolation(nowMs);
    const patienceMs = this.isolated ? limits.isolatedDownAfterMs : protocolLimits.downAfterMs;
    const heard = this.#heardLately(nowMs);
    for (const peer of this.#parts.peers.all()) {
      if (peer.state !== "up") continue;
      const { suspicion } = peer;
      // Times are compared as sums throughout, since differences would round.
      if (nowMs >= verdictMs(peer, patienceMs)) {
        this.#parts.peers.markDown(peer);
        continue;
      }
      const isSuspectDue = nowMs >= suspectDueMs(peer);
      if (nowMs >= pingDueMs(peer)) {
        suspicion.pingAtOnce = false;
        suspicion.pingedMs = nowMs;
        suspicion.budgetMs = this.#parts.budget.spend(1, nowMs);
        this.#ping(peer);
      }
      if (isSuspectDue) this.#suspect(peer, heard, nowMs);
      this.dueMs = Math.min(this.dueMs, nextMs(peer), verdictMs(peer, patienceMs));
    }
  }

  /** Discounts silence during a pause of this process, since datagrams may still be unread. */
  resumed(pausedMs: number, nowMs: number): void {
    if (pausedMs < protocolLimits.ownPauseMsMin) return;
    this.#parts.counters.membership.ownPauses += 1;
    this.#forgive(pausedMs, nowMs);
  }

  /** Extends every peer's timeout by the time in which none could be heard. */
  #forgive(silentMs: number, nowMs: number): void {
    const up: Iterable<PeerEntry> = this.#parts.peers.up();
    for (const peer of up) {
      peer.lastHeardMs = Math.min(nowMs, peer.lastHeardMs + silentMs);
      peer.suspicion.pingAtOnce = true;
      this.#parts.peers.observer.peerWasSilent(peer);
    }
    this.dueMs = nowMs;
  }

  /** Marks this node isolated if it has several peers and hears none of them. */
  #detectIsolation(nowMs: number): void {
    let silent = 0;
    for (const { state, lastHeardMs } of this.#parts.peers.all()) {
      if (state !== "up") continue;
      if (nowMs < lastHeardMs + limits.suspectAfterMs) return;
      silent += 1;
    }
    if (silent < 2 || this.isolated) return;
    this.#isolatedMs = nowMs;
  }

  /** One peer is heard again, so the others get time to be heard too. */
  #endIsolation(nowMs: number): void {
    this.#forgive(nowMs - this.#isolatedMs, nowMs);
    this.#isolatedMs = Number.POSITIVE_INFINITY;
  }

  #suspect(peer: Peer, heard: readonly Peer[], nowMs: number): void {
    const { boot, suspicion } = peer;
    if (!suspicion.suspected) {
      suspicion.suspected = true;
      suspicion.nonce = this.#parts.prng.uint32();
      this.#parts.counters.membership.suspicions += 1;
      this.#parts.outbox.notify({ event: "peer_suspected", peer: peer.who });
    }
    suspicion.suspectedMs = nowMs;
    // If another node has just told the group, this one need not repeat it.
    if (nowMs >= suspicion.toldMs + limits.suspectEveryMs) {
      this.#parts.outbox.multicast([{ tag: Tag.suspect, boot }], []);
    }
    suspicion.budgetMs = this.#parts.budget.spend(1 + limits.vouchersMax, nowMs);
    const first = this.#parts.prng.below(heard.length);
    const vouchers = [...heard.slice(first, first + limits.vouchersMax), ...heard.slice(0, first)];
    for (const voucher of vouchers.slice(0, limits.vouchersMax)) {
      const request = { tag: Tag.pingRequest, nonce: suspicion.nonce, boot };
      this.#parts.outbox.unicast(voucher.address, [request]);
    }
  }

  #heardLately(nowMs: number): Peer[] {
    return [...this.#parts.peers.up()].filter(
      ({ lastHeardMs }) => nowMs < lastHeardMs + protocolLimits.pingAfterMs,
    );
  }

  #vouch(asker: BootId, boot: BootId, nonce: number): void {
    const peer = this.#parts.peers.get(asker);
    if (peer === undefined) return;
    this.#parts.outbox.unicast(peer.address, [{ tag: Tag.vouch, nonce, boot }]);
  }

  #ping(peer: Peer): void {
    peer.suspicion.pingOpen = true;
    this.#parts.counters.membership.pingsSent += 1;
    this.#parts.outbox.unicast(peer.address, [{ tag: Tag.ping, nonce: peer.challenge }]);
  }
}

function verdictMs({ lastHeardMs, suspicion }: Peer, patienceMs: number): number {
  const vouchedMs = Math.max(suspicion.vouchedMs, lastHeardMs);
  return Math.max(lastHeardMs + patienceMs, vouchedMs + limits.vouchForMs);
}

/** When the next direct or indirect ping of a silent peer is due. */
function nextMs(peer: Peer): number {
  return Math.min(pingDueMs(peer), suspectDueMs(peer));
}

function pingDueMs({ lastHeardMs, suspicion }: Peer): number {
  if (suspicion.pingAtOnce) return Number.NEGATIVE_INFINITY;
  return Math.max(
    lastHeardMs + protocolLimits.pingAfterMs,
    suspicion.pingedMs + limits.pingEveryMs,
    suspicion.budgetMs,
  );
}

function suspectDueMs({ lastHeardMs, suspicion }: Peer): number {
  return Math.max(
    lastHeardMs + limits.suspectAfterMs,
    suspicion.suspectedMs + limits.suspectEveryMs,
    suspicion.suspected ? suspicion.budgetMs : Number.NEGATIVE_INFINITY,
  );
}
