import { hostOf } from "../../base/host-of.ts";
import type { Prng } from "../../base/prng.ts";
import { Feature } from "../../protocol/features.ts";
import type { BootId, Phase } from "../../protocol/frames.ts";
import type { Hash64 } from "../../session/fingerprint.ts";
import { tagOf } from "../../session/stamp.ts";
import { PeerProgress } from "../consistency/peer-progress.ts";
import { Penalty } from "../latency/penalty.ts";
import { RoundTrips } from "../latency/round-trips.ts";
import { IncomingMessages } from "../messages/incoming-messages.ts";
import type { Address, PeerName } from "../outbox.ts";
import { Inquiry } from "../reads/inquiry.ts";
import { PeerSync } from "../reads/peer-sync.ts";
import { limits } from "../reconcile/limits.ts";
import { VainPulls } from "../reconcile/vain-pulls.ts";
import { Feedback } from "../stream/feedback.ts";
import { IncomingStream } from "../stream/incoming-stream.ts";
import { Reassembly } from "../stream/reassembly.ts";
import { PeerClock } from "../time/peer-clock.ts";
import { ListRequest } from "./list-request.ts";
import { Path } from "./path.ts";
import { Reachability } from "./reachability.ts";
import { ReplayWindow } from "./replay-window.ts";
import type { Separation } from "./separation.ts";
import { SuspicionState } from "./suspicion-state.ts";

/** `unproven`: heard, but it has not proved yet that it lives and can be reached. */
export type PeerState = "unproven" | "up" | "down" | "left";

/** One boot (one start) of another node, as this node sees it. */
export class Peer {
  readonly boot: BootId;
  /** The tag in its stamps. */
  readonly tag: number;
  /** Where it has answered. Until its first answer: where its last datagram came from. */
  address: Address;
  /** Where its last datagram came from. Somebody else may have relayed that. */
  source: Address;
  /** The host from which it was first heard. */
  readonly firstHost: string;
  /** Empty until its first heartbeat. */
  name = "";
  state: PeerState = "unproven";
  phase: Phase = "joining";
  readonly enteredMs: number;
  lastHeardMs: number;
  /** The nonce that it must answer to come up, and when that was drawn. */
  challenge = 0;
  challengeMs = Number.NEGATIVE_INFINITY;
  /** When it is due to be pinged for a proof, when and where it last was, and how often in a row. */
  proveDueMs = Number.POSITIVE_INFINITY;
  proveAskedMs = Number.NEGATIVE_INFINITY;
  proveAskedAt: Address = "";
  proveTries = 0;
  /**
   * Since when it sends heartbeats but does not answer pings; Infinity: it does answer, or is
   * silent.
   */
  unansweredSinceMs = Number.POSITIVE_INFINITY;
  /** Whether it has ever been up. */
  wasUp = false;
  /** Whether a newer boot has taken its name, or another node its address. */
  replaced = false;
  /**
   * Whether it is leaving but has proved that it is still there: it is not up, yet its frames
   * count.
   */
  lingers = false;
  /** It has asked for a heartbeat, and gets it once it has proved that it lives. */
  helloWaits = false;
  readonly replay = new ReplayWindow();
  /** A second process sends under its boot id. */
  hasTwin = false;
  suspicion = new SuspicionState();
  /** `Separations` sets it once the peer has been up. */
  separation: Separation | undefined;
  /** An older datagram than this one does not tell how the peer is now. */
  toldAt = 0;
  /** When its last heartbeat came. */
  heartbeatMs = Number.NEGATIVE_INFINITY;
  /** The number of records that it holds, and of stubs. */
  count = 0;
  stubs = 0;
  /** Fingerprints of the keys that it holds, the one that it seals with first. */
  keys: readonly number[] = [];
  /** How long its configuration keeps tombstones. */
  tombstoneRetentionMs = 0;
  digest: Hash64 = { high: 0, low: 0 };
  readonly sync: PeerSync;
  /** Since when its digest has differed from ours; Infinity: they are equal. */
  mismatchSinceMs = Number.POSITIVE_INFINITY;
  /** When its digest was last equal to ours. */
  equalMs = Number.NEGATIVE_INFINITY;
  /** When the next round of anti-entropy with it may start, and the pause after that one. */
  nextRoundMs = 0;
  roundPauseMs: number = limits.roundEveryMs;
  readonly vainPulls = new VainPulls();
  /** How many leaves were listed to it record by record, and since when they are counted. */
  leavesTold = 0;
  leavesToldSinceMs = Number.NEGATIVE_INFINITY;
  /** When and which slice to compare next with the peer, while this node is behind with sending. */
  nextSliceMs = Number.NEGATIVE_INFINITY;
  slice = 0;
  /** How many transfers of a join it refused or failed in a row, and when it may be asked again. */
  donorFailures = 0;
  donorPauseUntilMs = 0;
  /** How far its last stamps were too far in the future; 0: they were accepted. */
  skewMs = 0;
  readonly clock = new PeerClock();
  readonly reachability = new Reachability();
  /** Replaced by a new one when the peer comes up. */
  path = new Path();
  listRequest = new ListRequest(0);
  /** The features that it has announced, or undefined until it has. */
  features: number | undefined;
  /** Its address, if the configured names have listed that; see `Discovery.isRetired`. */
  listedAddress: Address | undefined;
  /** Whether it has the same backing store as this node. Both are caches then, and may differ. */
  isBacked = false;
  /** Whether it has also said that it holds no stale record, and lacks no write that it knows of. */
  isSound = false;
  /** How well it receives this node's stream. */
  readonly feedback = new Feedback();
  readonly progress = new PeerProgress();
  readonly inquiry = new Inquiry();
  /** Replaced by a new one when the peer comes up. */
  roundTrips = new RoundTrips();
  penalty = new Penalty();
  /** The findings of `SlowPeers`: it is far slower than the others, or alive without replying. */
  isSlow = false;
  isCutOff = false;
  readonly incoming: IncomingStream;
  readonly reassembly = new Reassembly();
  readonly messages = new IncomingMessages();

  constructor(boot: BootId, address: Address, nowMs: number, prng: Prng) {
    this.boot = boot;
    this.tag = tagOf(boot);
    this.address = address;
    this.source = address;
    this.firstHost = hostOf(address);
    this.enteredMs = nowMs;
    this.lastHeardMs = nowMs;
    this.incoming = new IncomingStream(prng);
    this.sync = new PeerSync(this.incoming);
  }

  /**
   * Whether what it sends counts. As long as it has not answered a ping since it was last doubted,
   * its datagrams may be recordings of a dead node.
   */
  get trusted(): boolean {
    return this.state === "up" || this.lingers;
  }

  /** Whether requests go on without it where they can. */
  get isImpaired(): boolean {
    return this.isSlow || this.isCutOff;
  }

  supports(feature: number): boolean {
    return ((this.features ?? 0) & feature) !== 0;
  }

  /**
   * Whether it has verified this node, and has listed its members if it can. A node announces its
   * features only to peers that it has verified.
   */
  get isIntroduced(): boolean {
    return this.supports(Feature.members)
      ? this.listRequest.isAnswered
      : this.features !== undefined;
  }

  /** A join that begins once this holds misses no confirmed write of the peer. */
  get isEnrolled(): boolean {
    return this.sync.isEnrolled || !this.supports(Feature.consistency);
  }

  /** Of its stream from this number on, nothing was given up or refused. */
  get heldFrom(): number {
    return Math.max(this.incoming.unspoiledFrom, this.reassembly.droppedUpTo + 1);
  }

  /** Either side may lack what the other has, so they should compare soon. */
  doubt(): void {
    this.sync.separated();
    this.compareSoon();
  }

  /**
   * Lets the next round begin soon: something has changed that may have made the last ones
   * fruitless.
   */
  compareSoon(): void {
    this.nextRoundMs = 0;
    this.roundPauseMs = limits.roundEveryMs;
  }

  /** Like `compareSoon`, without waiting whether repair makes both equal. */
  compareAtOnce(): void {
    this.compareSoon();
    if (this.mismatchSinceMs !== Number.POSITIVE_INFINITY) {
      this.mismatchSinceMs = Number.NEGATIVE_INFINITY;
    }
  }

  /** Whether part of its stream is missing, or was given up and has not been reported yet. */
  get lacksData(): boolean {
    return this.incoming.isOpen || this.reassembly.hasDropped;
  }

  get who(): PeerName {
    return { name: this.name, boot: this.boot, address: this.address };
  }
}
