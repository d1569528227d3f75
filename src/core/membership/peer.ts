import { hostOf } from "../../base/host-of.ts";
import type { Prng } from "../../base/prng.ts";
import type { BootId, Contact, Past, Phase, Run } from "../../protocol/frames.ts";
import type { Hash64 } from "../../session/fingerprint.ts";
import { tagOf } from "../../session/stamp.ts";
import type { Address, PeerName } from "../outbox.ts";
import { ListRequest } from "./list-request.ts";
import { Path } from "./path.ts";
import { PeerClock } from "./peer-clock.ts";
import { Reachability } from "./reachability.ts";
import { ReplayWindow } from "./replay-window.ts";
import { SuspicionState } from "./suspicion-state.ts";

/** `unproven` means unverified: the peer was heard, but has not yet answered a ping. */
export type PeerState = "unproven" | "up" | "down" | "left";

/** One boot (one start) of another node, as the other parts see it. */
export type Peer = Readonly<PeerEntry>;

let slotCount = 0;

/**
 * Declares state that a part keeps for each peer, and returns its accessor. The state is made at its
 * first use and goes with the peer. It is in an array, since a map would slow down each datagram.
 */
export function perPeer<State>(make: (peer: Peer) => State): (peer: Peer) => State {
  const slot = slotCount++;
  return (peer) => {
    peer.slots[slot] ??= make(peer);
    return peer.slots[slot] as State;
  };
}

/**
 * The identity and liveness of a peer, and what it has announced. Only membership assigns its
 * fields.
 */
export class PeerEntry {
  readonly boot: BootId;
  /** The writer tag in the peer's stamps. */
  readonly tag: number;
  /** The verified address. Until the first verification it equals `source`. */
  address: Address;
  /** The source address of the last datagram, which may have been relayed. */
  source: Address;
  readonly firstHost: string;
  /** Empty until the first heartbeat. */
  name = "";
  state: PeerState = "unproven";
  phase: Phase = "joining";
  readonly enteredMs: number;
  lastHeardMs: number;
  /** The nonce that the peer must echo to come up, and when it was generated. */
  challenge = 0;
  challengeMs = Number.NEGATIVE_INFINITY;
  /** Verification pings: the next one's time, the last one's time and address, and their count. */
  proveDueMs = Number.POSITIVE_INFINITY;
  proveAskedMs = Number.NEGATIVE_INFINITY;
  proveAskedAt: Address = "";
  proveTries = 0;
  /** Since when the peer has sent heartbeats without answering pings, or Infinity. */
  unansweredSinceMs = Number.POSITIVE_INFINITY;
  wasUp = false;
  upSinceMs = 0;
  /** Whether another boot has taken the peer's address. */
  replaced = false;
  /** Whether the peer is leaving but verified: it is not up, yet its frames are accepted. */
  lingers = false;
  readonly replay = new ReplayWindow();
  /** Whether a cloned process sends under the same boot id. */
  hasTwin = false;
  suspicion = new SuspicionState();
  /** Heartbeats with a lower datagram counter than this are outdated. */
  heartbeatCounter = 0;
  heartbeatMs = Number.NEGATIVE_INFINITY;
  /** The number of records and stubs that the peer holds. */
  count = 0;
  stubs = 0;
  /** The fingerprints of the peer's keys. The first is the key that it seals with. */
  keys: readonly number[] = [];
  tombstoneRetentionMs = 0;
  digest: Hash64 = { high: 0, low: 0 };
  readonly clock = new PeerClock();
  readonly reachability = new Reachability();
  /** Replaced by a new one when the peer comes up. */
  path = new Path();
  listRequest = new ListRequest(0);
  /** Undefined until the peer has announced its features. */
  features: number | undefined;
  /** The earlier runs on the peer's disk, latest first. Undefined until the peer has told them. */
  formerRuns: readonly Run[] | undefined;
  /** The boots that the peer has told of with them, which it or its own peers have met. */
  contacts: readonly Contact[] = [];
  /** The peer's address, if a configured name has resolved to it; see `Discovery.isRetired`. */
  listedAddress: Address | undefined;
  /** Whether the peer shares this node's backing store. Both are then caches, and may differ. */
  isBacked = false;
  /** Whether the peer is backed, and reports no stale records and no missed writes. */
  isSound = false;
  /** This node's random number generator, for the state in `slots`. */
  readonly prng: Prng;
  /** Only `perPeer` uses these. */
  readonly slots: unknown[] = new Array(slotCount).fill(undefined);

  constructor(boot: BootId, address: Address, nowMs: number, prng: Prng) {
    this.boot = boot;
    this.tag = tagOf(boot);
    this.address = address;
    this.source = address;
    this.firstHost = hostOf(address);
    this.enteredMs = nowMs;
    this.lastHeardMs = nowMs;
    this.prng = prng;
  }

  /** Whether the peer's frames are accepted. Before verification they may be replays. */
  get trusted(): boolean {
    return this.state === "up" || this.lingers;
  }

  announceFeatures(features: number): void {
    this.features = features;
  }

  announcePast({ formerRuns, contacts }: Past): void {
    this.formerRuns = formerRuns;
    this.contacts = contacts;
  }

  announceBacking(isBacked: boolean, isSound: boolean): void {
    this.isBacked = isBacked;
    this.isSound = isBacked && isSound;
  }

  /** Whether the peer has announced its features, and so has verified this node. */
  get hasAnnounced(): boolean {
    return (this.features ?? 0) !== 0;
  }

  /** Whether both nodes have verified each other, so that each acts on the other's frames. */
  get isActive(): boolean {
    return this.state === "up" && this.hasAnnounced;
  }

  get who(): PeerName {
    return { name: this.name, boot: this.boot, address: this.address };
  }
}
