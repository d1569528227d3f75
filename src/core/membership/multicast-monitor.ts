import { Tag } from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import type { Counters } from "../counters.ts";
import type { Outbox } from "../outbox.ts";
import { limits } from "./limits.ts";
import type { Peer } from "./peer.ts";
import type { PeerTable } from "./peer-table.ts";
import type { PathFault, Via } from "./reachability.ts";

/**
 * Finds peers that are up but whose multicast does not arrive here, because a switch forgot this
 * port, a router is in between, or the interface is wrong. This node then keeps asking the peer for
 * unicast copies of everything that it sends to the group, until the peer's multicast has been
 * arriving for a while. The peer sends copies only for a limited time after each request, so a node
 * that dies or stops asking costs it nothing. Each node judges by what it hears itself, so a
 * one-way fault needs no special case.
 *
 * Every node multicasts twice a second, so silence is noticed quickly. Unicast shows that the peer
 * is alive: after a short silence it is pinged, and its ack arrives.
 */
export class MulticastMonitor {
  readonly #outbox: Outbox;
  readonly #counters: Counters;
  /** A lower bound on the time of the next check or request. */
  dueMs = Number.POSITIVE_INFINITY;
  /** When multicast of any peer last arrived. */
  #multicastMs = Number.NEGATIVE_INFINITY;
  #rejoinDueMs = Number.NEGATIVE_INFINITY;

  constructor(outbox: Outbox, counters: Counters) {
    this.#outbox = outbox;
    this.#counters = counters;
  }

  heard(peer: Peer, via: Via, nowMs: number): void {
    this.#note(peer, via, nowMs);
    this.dueMs = Math.min(this.dueMs, dueMsOf(peer));
  }

  #note(peer: Peer, via: Via, nowMs: number): void {
    const { reachability } = peer;
    // Monitoring restarts after an absence, to give the peer's next multicast time to arrive.
    if (nowMs >= reachability.heardMs + protocolLimits.downAfterMs) {
      reachability.silentSinceMs = nowMs;
      reachability.unicastMs = Number.NEGATIVE_INFINITY;
      reachability.greeted = false;
      reachability.greetsBack = false;
      reachability.greetings = 0;
      reachability.multicastSinceMs = Number.POSITIVE_INFINITY;
    }
    reachability.heardMs = nowMs;
    if (via === "unicast") {
      reachability.unicastMs = nowMs;
      return;
    }
    this.#multicastMs = nowMs;
    const gap = nowMs >= reachability.silentSinceMs + limits.deafAfterMs;
    reachability.multicastSinceMs = gap ? nowMs : Math.min(reachability.multicastSinceMs, nowMs);
    reachability.silentSinceMs = nowMs;
    const steady = nowMs >= reachability.multicastSinceMs + limits.copiesEndAfterMs;
    if (reachability.fault === undefined || !steady) return;
    reachability.fault = undefined;
    this.#ask(peer, 0);
  }

  tick(peers: PeerTable, nowMs: number): void {
    if (nowMs < this.dueMs) return;
    this.dueMs = Number.POSITIVE_INFINITY;
    for (const peer of peers.all()) {
      if (peer.state !== "up") continue;
      if (nowMs >= dueMsOf(peer)) this.#judge(peer, nowMs);
      this.dueMs = Math.min(this.dueMs, dueMsOf(peer));
    }
  }

  #judge(peer: Peer, nowMs: number): void {
    const { reachability } = peer;
    // The peer is asked for its members. Until now it has not known that it must announce newcomers
    // to this node.
    if (reachability.fault === undefined) peer.listRequest.dueMs = nowMs;
    reachability.fault = this.#faultOf(nowMs);
    reachability.askDueMs = nowMs + limits.copiesEveryMs;
    this.#ask(peer, limits.copiesLeaseMs);
    if (reachability.fault !== "not_this_peer") this.#rejoin(nowMs);
  }

  #ask(peer: Peer, leaseMs: number): void {
    this.#counters.paths.copiesAsked += 1;
    this.#outbox.unicast(peer.address, [{ tag: Tag.copies, leaseMs }]);
  }

  #faultOf(nowMs: number): PathFault {
    if (this.#multicastMs === Number.NEGATIVE_INFINITY) return "never_any";
    return nowMs < this.#multicastMs + limits.deafAfterMs ? "not_this_peer" : "stopped";
  }

  /** Rejoins the group, so that a switch which forgot this port gets a membership report. */
  #rejoin(nowMs: number): void {
    if (nowMs < this.#rejoinDueMs) return;
    this.#rejoinDueMs = nowMs + limits.rejoinEveryMs;
    this.#counters.paths.rejoins += 1;
    this.#outbox.rejoin();
  }
}

/** When the peer's multicast counts as missing, or when to ask the peer for copies again. */
function dueMsOf({ reachability }: Peer): number {
  if (reachability.fault !== undefined) return reachability.askDueMs;
  // Multicast counts as missing only if unicast shows that the peer is alive.
  const lives = reachability.unicastMs >= reachability.silentSinceMs + protocolLimits.heartbeatMs;
  return lives ? reachability.silentSinceMs + limits.deafAfterMs : Number.POSITIVE_INFINITY;
}
