import type { Now } from "../../base/now.ts";
import { type Datagram, Tag } from "../../protocol/frames.ts";
import type { Counters } from "../counters.ts";
import type { Address } from "../outbox.ts";
import { Discovery } from "./discovery.ts";
import { Evidence, type EvidenceOptions } from "./evidence.ts";
import { FailureDetector } from "./failure-detector.ts";
import { FormerMembers } from "./former-members.ts";
import { Greeter } from "./greeter.ts";
import type { GossipMode } from "./group.ts";
import { MemberGossip } from "./member-gossip.ts";
import { MulticastMonitor } from "./multicast-monitor.ts";
import { PathProbing } from "./path-probing.ts";
import type { Peer } from "./peer.ts";
import { type PeerObserver, PeerTable } from "./peer-table.ts";
import type { Via } from "./reachability.ts";
import { Roster } from "./roster.ts";
import { Seeds } from "./seeds.ts";
import type { Uses } from "./uses.ts";

interface Parts
  extends Uses<"boot" | "name" | "outbox" | "budget" | "prng" | "counters" | "heartbeat"> {
  readonly observer: PeerObserver;
}

export interface MembershipOptions extends EvidenceOptions {
  /** Default: multicast. */
  readonly mode?: GossipMode;
  /** The configured peers, as names for the I/O layer to look up; see `Replica.takeLookups`. */
  readonly seeds?: readonly string[];
  /** Names that resolve to those of them that are ready; see `Evidence.blockers`. */
  readonly readySeeds?: readonly string[];
}

/** Wires together the peer table, discovery, failure detection and path probing. */
export class Membership {
  readonly peers: PeerTable;
  readonly failureDetector: FailureDetector;
  readonly paths: PathProbing;
  readonly #reception: MulticastMonitor | undefined;
  readonly greeter: Greeter;
  readonly former: FormerMembers;
  readonly discovery: Discovery;
  readonly roster: Roster;
  readonly gossip: MemberGossip;
  readonly evidence: Evidence;
  readonly #counters: Counters;

  constructor(given: Parts, options: MembershipOptions) {
    const { observer, outbox, counters } = given;
    const peers = new PeerTable(given, observer);
    const parts = { ...given, peers };
    this.#counters = counters;
    this.peers = peers;
    this.failureDetector = new FailureDetector(parts);
    this.paths = new PathProbing(parts);
    this.#reception =
      options.mode === "unicast" ? undefined : new MulticastMonitor(outbox, counters);
    this.greeter = new Greeter(parts);
    const { greeter, failureDetector } = this;
    const seeds = new Seeds(options.seeds ?? []);
    const readySeeds = new Seeds(options.readySeeds ?? []);
    const isUnlisted = (address: Address) => this.discovery.isUnlisted(address);
    const former = new FormerMembers(peers, options.nodesExpected ?? 0, isUnlisted);
    this.former = former;
    this.discovery = new Discovery(
      { ...parts, greeter, failureDetector, former },
      seeds,
      readySeeds,
    );
    this.roster = new Roster({ peers, greeter, former, discovery: this.discovery });
    this.gossip = new MemberGossip({ ...parts, greeter, former, discovery: this.discovery });
    this.evidence = new Evidence(peers, this.discovery, former, options);
  }

  /** Returns the sender, or undefined for a duplicate or stale datagram or a full peer table. */
  hear(datagram: Datagram, source: Address, via: Via, nowMs: number): Peer | undefined {
    const known = this.peers.get(datagram.boot);
    if (known !== undefined && !this.#isFresh(known, datagram, via, nowMs)) return undefined;
    const peer = this.peers.hear(datagram.boot, source, nowMs);
    if (peer === undefined) return undefined;
    if (known === undefined) peer.replay.take(datagram, via);
    this.failureDetector.heard(peer);
    this.#reception?.heard(peer, via, nowMs);
    if (via === "unicast") {
      const heartbeat = datagram.frames.find((frame) => frame.tag === Tag.heartbeat);
      this.greeter.heard(peer, heartbeat, nowMs);
      if (heartbeat?.hello) this.gossip.onGreeting(peer, nowMs);
    }
    return peer;
  }

  #isFresh(peer: Peer, datagram: Datagram, via: Via, nowMs: number): boolean {
    const novelty = peer.replay.take(datagram, via);
    if (novelty === "fresh") return true;
    this.#counters.guard[novelty] += 1;
    if (novelty === "copy") this.#reception?.heard(peer, via, nowMs);
    return false;
  }

  resumed(pausedMs: number, nowMs: number): void {
    this.failureDetector.resumed(pausedMs, nowMs);
  }

  tick(nowMs: number, { wallMs }: Now): void {
    this.peers.tick(nowMs);
    this.failureDetector.tick(nowMs);
    this.#reception?.tick(this.peers, nowMs);
    this.former.tick(nowMs, wallMs);
    this.discovery.tick(nowMs);
    this.greeter.tick(nowMs);
    this.roster.tick(nowMs, wallMs);
    this.paths.tick(nowMs);
    this.gossip.tick(nowMs);
    this.evidence.tick(nowMs);
  }

  get dueMs(): number {
    return Math.min(
      this.peers.dueMs,
      this.failureDetector.dueMs,
      this.#reception?.dueMs ?? Number.POSITIVE_INFINITY,
      this.greeter.dueMs,
      this.roster.dueMs,
      this.paths.dueMs,
      this.gossip.dueMs,
    );
  }
}
