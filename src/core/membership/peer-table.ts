import { backOffMs } from "../../base/back-off.ts";
import type { Prng } from "../../base/prng.ts";
import { type BootId, type Heartbeat, Tag } from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import type { Counters } from "../counters.ts";
import type { Address, Outbox } from "../outbox.ts";
import { limits } from "./limits.ts";
import { ListRequest } from "./list-request.ts";
import { Path } from "./path.ts";
import { type Peer, PeerEntry } from "./peer.ts";
import { SuspicionState } from "./suspicion-state.ts";

/** The events that membership reports to the other parts, and the questions that it asks them. */
export interface PeerObserver {
  peerUp(peer: Peer): void;
  /** A new boot replaces one that did not shut down gracefully. */
  peerRestarted(peer: Peer, former: Peer): void;
  /** The peer is down or has left. */
  peerGone(peer: Peer): void;
  /** The peer was not heard for a while, so either side may lack writes of the other. */
  peerWasSilent(peer: Peer): void;
  /** Whether a join that begins now misses no confirmed write of the peer. */
  isEnrolled(peer: Peer): boolean;
  /** How long to wait for an answer of the peer if it is slow, or else 0. */
  patienceMs(peer: Peer, nowMs: number): number;
}

interface Parts {
  readonly name: string;
  readonly prng: Prng;
  readonly outbox: Outbox;
  readonly counters: Counters;
}

/**
 * All peers that this node has heard from. A peer is up, and its data is accepted, only once it has
 * sent its name and answered a ping with a fresh nonce: late or replayed datagrams of a dead boot
 * prove nothing. The same proof brings back a peer that was down or had left.
 *
 * One address has one socket, so a new boot that answers at a known address replaces the former boot,
 * which is down at once and soon forgotten. The ping decides which boot is current, not the times in
 * the boot ids. A name proves nothing, and nor does a disk, since clones have copies of both.
 */
export class PeerTable {
  readonly observer: PeerObserver;
  readonly #parts: Parts;
  readonly #peers = new Map<BootId, PeerEntry>();
  /** When the throttle last dropped a datagram of an unknown boot. */
  throttledAtMs = Number.NEGATIVE_INFINITY;
  /** A lower bound on the time of the next verification ping or removal of a peer. */
  dueMs = Number.POSITIVE_INFINITY;

  constructor(parts: Parts, observer: PeerObserver) {
    this.#parts = parts;
    this.observer = observer;
  }

  /** Registers a datagram of this boot. Returns its peer, or undefined if the table is full. */
  hear(boot: BootId, address: Address, nowMs: number): Peer | undefined {
    const peer = this.#peers.get(boot) ?? this.#enter(boot, address, nowMs);
    if (peer === undefined) return undefined;
    // The peer has moved, or somebody relays its datagrams: it has to answer from the new address.
    if (peer.state === "up" && peer.address !== address) {
      this.#requireVerification(peer, "down");
      this.#parts.outbox.notify({ event: "peer_moved", peer: peer.who, to: address });
    }
    peer.source = address;
    if (!peer.wasUp) peer.address = address;
    peer.lastHeardMs = nowMs;
    return peer;
  }

  /**
   * Whether a datagram comes from the wrong address for its boot, and so was relayed. This is false
   * for a peer that is suspected or not up, since that peer may have moved.
   */
  isRelayed(boot: BootId, source: Address): boolean {
    const peer = this.#peers.get(boot);
    return peer?.state === "up" && !peer.suspicion.suspected && peer.address !== source;
  }

  /** Notes that a cloned process sends under this boot id. Returns the original's address. */
  onTwin(boot: BootId): Address | undefined {
    const peer = this.#peers.get(boot);
    if (peer === undefined) return undefined;
    peer.hasTwin = true;
    this.#parts.counters.guard.twins += 1;
    return peer.address;
  }

  /** Updates the peer from its heartbeat. Returns false if the heartbeat is outdated. */
  introduce(peer: PeerEntry, heartbeat: Heartbeat, nowMs: number): boolean {
    if (peer.replay.taken < peer.heartbeatCounter) {
      // Only the answer to a ping can show that the peer has set its time back.
      if (peer.clock.isAnswer(nowMs)) peer.clock.told(heartbeat, nowMs);
      return false;
    }
    peer.heartbeatCounter = peer.replay.taken;
    const isOutdated = peer.state === "up" && peer.clock.isOutdated(heartbeat, nowMs);
    peer.clock.told(heartbeat, nowMs);
    if (isOutdated) return false;
    peer.heartbeatMs = nowMs;
    peer.name = heartbeat.name;
    peer.phase = heartbeat.phase;
    peer.count = heartbeat.count;
    peer.stubs = heartbeat.stubs;
    peer.digest = heartbeat.digest;
    peer.keys = heartbeat.keys;
    peer.tombstoneRetentionMs = heartbeat.tombstoneRetentionMs;
    if (peer.state !== "up") this.#scheduleVerification(peer, nowMs);
    return true;
  }

  /**
   * Verifies a peer by its ack, which must come in time and from the pinged address. Returns whether
   * the peer came up. A leaving peer does not come up, but its frames are accepted.
   */
  onAck(peer: PeerEntry, nonce: number, nowMs: number): boolean {
    if (peer.state === "up") {
      this.#answered(peer, nonce, nowMs);
      return false;
    }
    const isSoon = nowMs <= peer.proveAskedMs + protocolLimits.freshMs;
    const isThere = peer.source === peer.proveAskedAt;
    if (nonce !== peer.challenge || peer.name === "" || !isSoon || !isThere) {
      this.#parts.counters.guard.badProofs += 1;
      return false;
    }
    if (peer.phase === "leaving") {
      peer.lingers = true;
      return false;
    }
    peer.clock.proofMs = nowMs - peer.challengeMs;
    this.#admit(peer, nowMs);
    return true;
  }

  /** Handles the ack of a peer that is up, which needs no proof any more. */
  #answered(peer: PeerEntry, nonce: number, nowMs: number): void {
    const { clock, suspicion, challenge } = peer;
    if (clock.answered(nonce, nowMs)) return;
    if (!suspicion.pingOpen || nonce !== challenge) this.#parts.counters.guard.unasked += 1;
    else suspicion.pingOpen = false;
  }

  leave(peer: PeerEntry): void {
    peer.phase = "leaving";
    if (peer.state === "left") return;
    const wasUp = peer.state === "up";
    this.#requireVerification(peer, "left");
    if (wasUp) this.#parts.outbox.notify({ event: "peer_left", peer: peer.who });
  }

  markDown(peer: PeerEntry): void {
    this.#requireVerification(peer, "down");
    this.#parts.outbox.notify({ event: "peer_down", peer: peer.who });
  }

  tick(nowMs: number): void {
    if (nowMs < this.dueMs) return;
    this.dueMs = Number.POSITIVE_INFINITY;
    for (const peer of this.#peers.values()) {
      if (peer.state === "up") continue;
      // Times are compared as sums throughout, since differences would round.
      if (nowMs >= peer.lastHeardMs + forgetMsOf(peer)) {
        this.#peers.delete(peer.boot);
        continue;
      }
      if (nowMs >= peer.proveDueMs) this.#sendChallenge(peer, nowMs);
      this.#schedule(peer);
    }
  }

  /**
   * Allows a few pings per heartbeat, of which some may be lost. The heartbeat is longer than a
   * ping, so nobody can use this node to amplify traffic. A peer that has sent no heartbeat is
   * neither pinged nor greeted: its address may be somebody else's.
   */
  #scheduleVerification(peer: PeerEntry, nowMs: number): void {
    peer.unansweredSinceMs = Math.min(peer.unansweredSinceMs, nowMs);
    peer.proveTries = 0;
    const dueMs = Math.max(nowMs, peer.proveAskedMs + limits.proveEveryMs);
    peer.proveDueMs = Math.min(peer.proveDueMs, dueMs);
    this.#schedule(peer);
  }

  #schedule(peer: PeerEntry): void {
    const forgetMs = peer.lastHeardMs + forgetMsOf(peer);
    this.dueMs = Math.min(this.dueMs, peer.proveDueMs, forgetMs);
  }

  get(boot: BootId): Peer | undefined {
    return this.#peers.get(boot);
  }

  all(): IteratorObject<Peer> {
    return this.#peers.values();
  }

  get isEmpty(): boolean {
    return this.#peers.size === 0;
  }

  *up(): Generator<Peer> {
    for (const peer of this.#peers.values()) if (peer.state === "up") yield peer;
  }

  #enter(boot: BootId, address: Address, nowMs: number): PeerEntry | undefined {
    if (this.#peers.size >= protocolLimits.peersMax && !this.#dropAbsent()) {
      this.#parts.counters.membership.tableFull += 1;
      return undefined;
    }
    const peer = new PeerEntry(boot, address, nowMs, this.#parts.prng);
    this.#peers.set(boot, peer);
    return peer;
  }

  #sendChallenge(peer: PeerEntry, nowMs: number): void {
    // The nonce is replaced regularly, so that a long delayed answer cannot verify the peer.
    if (nowMs >= peer.challengeMs + protocolLimits.freshMs) {
      peer.challenge = this.#parts.prng.uint53();
      peer.challengeMs = nowMs;
    }
    peer.proveAskedMs = nowMs;
    peer.proveAskedAt = peer.source;
    const againMs = nowMs + backOffMs(limits.proveEveryMs, ++peer.proveTries);
    peer.proveDueMs =
      peer.proveTries < limits.proofsPerHeartbeat ? againMs : Number.POSITIVE_INFINITY;
    this.#parts.counters.membership.proofsAsked += 1;
    this.#parts.outbox.unicast(peer.source, [{ tag: Tag.ping, nonce: peer.challenge }]);
  }

  #admit(peer: PeerEntry, nowMs: number): void {
    if (peer.name === this.#parts.name) this.#parts.counters.membership.namesTaken += 1;
    const restarted = this.#takeAddress(peer);
    peer.state = "up";
    peer.address = peer.source;
    peer.wasUp = true;
    peer.upSinceMs = nowMs;
    peer.heartbeatCounter = peer.replay.taken;
    peer.lingers = false;
    peer.proveDueMs = Number.POSITIVE_INFINITY;
    peer.unansweredSinceMs = Number.POSITIVE_INFINITY;
    peer.suspicion = new SuspicionState();
    peer.path = new Path();
    peer.listRequest = new ListRequest(nowMs);
    this.observer.peerUp(peer);
    this.#parts.outbox.notify({ event: restarted ? "peer_restarted" : "peer_up", peer: peer.who });
  }

  /** Replaces the other boots at the peer's address. Returns whether the log calls that a restart. */
  #takeAddress(peer: PeerEntry): boolean {
    let restarted = false;
    for (const other of this.#peers.values()) {
      if (other === peer || other.address !== peer.source) continue;
      restarted ||= other.name === peer.name;
      if (!other.replaced && other.phase !== "leaving") this.observer.peerRestarted(peer, other);
      other.replaced = true;
      // A boot that has left has handed over its writes. Reads would look for those of one that is down.
      this.#requireVerification(other, other.state === "left" ? "left" : "down");
    }
    peer.replaced = false;
    return restarted;
  }

  /** Requires the peer to be verified again, and invalidates earlier pings. */
  #requireVerification(peer: PeerEntry, state: "down" | "left"): void {
    peer.state = state;
    peer.lingers = false;
    peer.challengeMs = Number.NEGATIVE_INFINITY;
    peer.proveAskedAt = "";
    peer.unansweredSinceMs = Number.POSITIVE_INFINITY;
    this.observer.peerGone(peer);
    this.#schedule(peer);
  }

  /**
   * Frees an entry by forgetting a peer that is not up. Peers that were once up stay longest. Among the
   * others, the host with most of them loses its least recently heard one, so that replays of many
   * dead boots displace each other and not a new node elsewhere. Returns false if all peers are up.
   */
  #dropAbsent(): boolean {
    const crowds = new Map<string, number>();
    for (const { wasUp, firstHost } of this.#peers.values()) {
      if (!wasUp) crowds.set(firstHost, (crowds.get(firstHost) ?? 0) + 1);
    }
    let least: { readonly peer: PeerEntry; readonly crowd: number } | undefined;
    for (const peer of this.#peers.values()) {
      if (peer.state === "up") continue;
      const crowd = peer.wasUp ? 0 : (crowds.get(peer.firstHost) ?? 0);
      const isLess =
        least === undefined ||
        crowd > least.crowd ||
        (crowd === least.crowd && peer.lastHeardMs < least.peer.lastHeardMs);
      if (isLess) least = { peer, crowd };
    }
    return least !== undefined && this.#peers.delete(least.peer.boot);
  }
}

/** A peer that was up may come back; of the others nothing is worth keeping. */
function forgetMsOf(peer: PeerEntry): number {
  if (peer.state === "unproven" || peer.replaced) return limits.peerForgetUnprovenMs;
  return peer.state === "left" ? limits.peerForgetLeftMs : limits.peerForgetMs;
}
