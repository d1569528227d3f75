import { hostOf } from "../../base/host-of.ts";
import type { BootId, Member } from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import type { Address } from "../outbox.ts";
import type { FailureDetector } from "./failure-detector.ts";
import type { FormerMembers } from "./former-members.ts";
import type { Greeter } from "./greeter.ts";
import { limits } from "./limits.ts";
import type { Peer, PeerEntry } from "./peer.ts";
import type { Seeds } from "./seeds.ts";
import type { Uses } from "./uses.ts";

/** A member that a peer has listed, and that is not up here. */
interface Rumour {
  readonly member: Member;
  /** The peer that listed it last, and when to ask that peer again. */
  readonly source: Peer;
  refreshMs: number;
  /** When a peer first listed it, and when last. */
  readonly firstMs: number;
  readonly lastMs: number;
}

interface Parts extends Uses<"boot" | "peers" | "counters"> {
  readonly greeter: Greeter;
  readonly failureDetector: FailureDetector;
  readonly former: FormerMembers;
}

/**
 * Compares the nodes that are expected with those that are up. Addresses come from the configured
 * names and from the member lists of peers. An address is only greeted: the node that answers must
 * prove that it is alive, like any other peer.
 *
 * A dead member and one behind a partition are equally silent. So a member that fell silent without
 * leaving counts as unreachable until it returns, another node takes its address, the
 * configured names no longer resolve to its address, or the peer table forgets it. `FormerMembers`
 * adds those that this node misses from its last run.
 */
export class Discovery {
  readonly seeds: Seeds;
  /** The names of those seeds that are ready. Only a joining node looks them up. */
  readonly readySeeds: Seeds;
  /** This node's own address, once its socket is open. */
  ownAddress: Address | undefined;
  readonly #parts: Parts;
  readonly #rumours = new Map<BootId, Rumour>();
  #nowMs = 0;

  constructor(parts: Parts, seeds: Seeds, readySeeds: Seeds) {
    this.#parts = parts;
    this.seeds = seeds;
    this.readySeeds = readySeeds;
  }

  /** Takes the addresses of a name without this node's own, or undefined if the lookup failed. */
  resolved(name: string, addresses: readonly Address[] | undefined, nowMs: number): void {
    this.readySeeds.answer(name, addresses ?? [], nowMs);
    const before = this.seeds.listed;
    if (!this.seeds.answer(name, addresses, nowMs)) return;
    const all: Iterable<PeerEntry> = this.#parts.peers.all();
    for (const peer of all) {
      if (this.#entriesOf(peer.address, before).length > 0) peer.listedAddress = peer.address;
    }
    for (const [boot, { member }] of this.#rumours) {
      const isDropped = before.has(member.address) && !this.seeds.listed.has(member.address);
      if (isDropped && !member.isReachable) this.#rumours.delete(boot);
    }
    this.#greetAll(nowMs);
  }

  /** Whether new members would be learned by gossip, so that names need no frequent lookups. */
  get isGossiped(): boolean {
    const reached = [...this.#parts.peers.all()].filter((peer) => this.#isReached(peer));
    return reached.length > 0 && reached.every((peer) => peer.hasAnnounced);
  }

  /** Takes members that a peer has listed. */
  learn(source: Peer, members: readonly Member[], nowMs: number): void {
    const strangers = members.filter((member) => this.#isStranger(member));
    for (const member of strangers) {
      const known = this.#rumours.get(member.boot);
      if (known === undefined && this.#rumours.size >= protocolLimits.peersMax) {
        this.#parts.counters.membership.rumoursDropped += 1;
      } else if (!known?.member.isReachable || member.isReachable || known.source === source) {
        const times = { firstMs: known?.firstMs ?? nowMs, lastMs: nowMs };
        const refreshMs = nowMs + refreshMsOf(member);
        this.#rumours.set(member.boot, { member, source, refreshMs, ...times });
      }
    }
    if (strangers.length > 0) this.#greetAll(nowMs);
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    const { size } = this.#rumours;
    if (size === 0) return;
    for (const [boot, rumour] of this.#rumours) {
      if (!this.#isStranger(rumour.member)) this.#rumours.delete(boot);
      else if (!this.#isConfirmed(rumour.member)) this.#refresh(rumour, nowMs);
    }
    if (this.#rumours.size < size) this.#greetAll(nowMs);
  }

  /**
   * Asks a rumour's source again, or all peers if it is gone. If it no longer lists an unreachable
   * member, another peer may still miss that, so all are asked too. An unconfirmed rumour expires.
   */
  #refresh(rumour: Rumour, nowMs: number): void {
    const { member, source, lastMs, refreshMs } = rumour;
    const firstRefreshMs = lastMs + refreshMsOf(member);
    if (nowMs >= firstRefreshMs + limits.rumourGraceMs) {
      this.#rumours.delete(member.boot);
    } else if (nowMs >= refreshMs) {
      const asksSource = source.state === "up" && refreshMs === firstRefreshMs;
      const asksAllNext = asksSource && !member.isReachable;
      rumour.refreshMs = asksAllNext ? nowMs + limits.rumourGraceMs / 2 : Number.POSITIVE_INFINITY;
      const asked = asksSource ? [source] : this.#parts.peers.up();
      for (const { listRequest } of asked) listRequest.dueMs = nowMs;
    }
  }

  /** Returns the member list for peers. It omits unconfirmed rumours, so that they die out. */
  list(): Member[] {
    const rumoured = [...this.#rumours.values()].map(({ member }) => member);
    return [...this.#members(), ...rumoured.filter((member) => this.#isConfirmed(member))];
  }

  /** The members that this node has met itself. */
  #members(): Member[] {
    return [...this.#parts.peers.all()]
      .filter((peer) => this.isMember(peer))
      .map((peer) => ({ ...peer.who, isReachable: this.#isReached(peer) }));
  }

  /** The members that this node does not reach, including those that only its peers have met. */
  unreachable(): Member[] {
    const rumoured = [...this.#rumours.values()].flatMap(({ member, firstMs, lastMs }) =>
      !member.isReachable || lastMs >= firstMs + protocolLimits.downAfterMs ? [member] : [],
    );
    const met = this.#members().filter(({ isReachable }) => !isReachable);
    const all = [...met, ...rumoured, ...this.#parts.former.unreachable()];
    return [...new Map(all.map((member) => [member.address || member.name, member])).values()];
  }

  /**
   * The members that a call to all nodes misses. While there is one, no call is complete. A member that
   * peers reach, or one of the last run, counts as unreachable only after a while, so that a start
   * raises no warning. But a call misses it from the first moment.
   */
  missed(): Member[] {
    const up = [...this.#parts.peers.up()];
    // For a moment, peers still list the crashed boot of a member that is back.
    const isBack = (member: Member) =>
      up.some((peer) => peer.boot > member.boot && peer.address === member.address);
    const unmet = this.unmet().flatMap(({ member }) => (isBack(member) ? [] : [member]));
    return [...this.unreachable(), ...unmet, ...this.#parts.former.missed()];
  }

  /**
   * Names the members that a call misses, for an operator. A listed address that has not answered is
   * among them, since it may be a server that was cut off before this one started.
   */
  namesOfMissed(): string[] {
    const members = this.missed();
    const named = new Set([...members.map(({ address }) => address), ...this.seeds.own]);
    const unnamed = this.unanswered().filter((address) => !named.has(address));
    return [...new Set([...members.map(({ name }) => name), ...unnamed])];
  }

  /** Whether peers list a member that is not up here. */
  get hasStrangers(): boolean {
    return this.#rumours.size > 0;
  }

  /** Whether a member is unreachable that this run has never met. */
  get hasLostStrangers(): boolean {
    for (const { member } of this.#rumours.values()) if (!member.isReachable) return true;
    return this.#parts.former.unreachable().length > 0;
  }

  /** Whether peers reach a member that is not up here. */
  isReachedByPeers(boot: BootId): boolean {
    return this.#rumours.get(boot)?.member.isReachable === true;
  }

  /** The number of reachable nodes, including this one. */
  get reachableNodeCount(): number {
    let count = 1;
    for (const peer of this.#parts.peers.all()) if (this.#isReached(peer)) count += 1;
    return count;
  }

  /** The addresses that have been listed since `sinceMs`, and where no member is known. */
  unanswered(sinceMs = Number.POSITIVE_INFINITY): Address[] {
    const met = [...this.#parts.peers.all()].filter(({ wasUp }) => wasUp);
    const { listed, own } = this.seeds;
    // A balancer returns greetings too, and hides other nodes. So the list must name single nodes.
    const entries = met.flatMap(({ address }) => this.#entriesOf(address));
    const namesNodes = entries.some((address) => !own.has(address));
    const answered = new Set([...entries, ...(namesNodes ? own : [])]);
    return [...listed].flatMap(([address, listedMs]) =>
      listedMs <= sinceMs && !answered.has(address) ? [address] : [],
    );
  }

  /** Whether the configured names lead to the member with this address. */
  #isListed(address: Address): boolean {
    return this.#entriesOf(address).length > 0;
  }

  /**
   * Returns the listed addresses that a member stands for. NAT may change the source port of a node,
   * which is then known under a port that nobody lists, and does not answer at the listed one. So such
   * members stand for the other listed ports of their host, once there are as many members as ports.
   * No NAT lies between the nodes of this node's own host.
   */
  #entriesOf(address: Address, listed = this.seeds.listed): Address[] {
    if (listed.has(address)) return [address];
    const host = hostOf(address);
    if (this.ownAddress === undefined || host === hostOf(this.ownAddress)) return [];
    const met = [...this.#parts.peers.all()].filter(
      (peer) => peer.wasUp && hostOf(peer.address) === host,
    );
    const isOpen = (entry: Address) =>
      entry.startsWith(`${host}:`) &&
      !this.seeds.own.has(entry) &&
      !met.some((peer) => peer.address === entry && !peer.replaced);
    const open = [...listed.keys()].filter(isOpen);
    const remapped = met.filter((peer) => !listed.has(peer.address));
    const up = remapped.filter(({ state }) => state === "up");
    // A node that restarts may get yet another port. Its former boot then stands for nothing.
    const standing = up.length >= open.length ? up : remapped;
    const isStanding = standing.some((peer) => peer.address === address);
    return isStanding && standing.length >= open.length ? open : [];
  }

  /** The members that peers reach and this node does not, each with when it first heard of it. */
  unmet(): Rumour[] {
    return [...this.#rumours.values()].filter(({ member }) => member.isReachable);
  }

  /** Whether the peer was decommissioned: the configured names no longer resolve to it. */
  isRetired({ state, address, listedAddress }: Peer): boolean {
    return state !== "up" && address === listedAddress && !this.#isListed(address);
  }

  isMember(peer: Peer): boolean {
    if (!peer.wasUp || peer.replaced || peer.phase === "leaving") return false;
    return peer.state === "up" || (!this.isRetired(peer) && !this.#wasNeverListed(peer));
  }

  /** Whether the names list all peers but this one, long after it fell silent. */
  #wasNeverListed({ address, lastHeardMs }: Peer): boolean {
    return this.#nowMs >= lastHeardMs + limits.nodeMissingMs && this.isUnlisted(address);
  }

  /** Whether the names list all peers that are up, but not this address. */
  isUnlisted(address: Address): boolean {
    const { seeds } = this;
    if (!seeds.areConfigured || seeds.unresolved.length > 0 || this.#isListed(address))
      return false;
    return this.#parts.peers.up().every((peer) => this.#isListed(peer.address));
  }

  /** DNS still lists this unreachable member, so the warning outlives the nodes that met it. */
  #isConfirmed({ isReachable, address }: Member): boolean {
    return !isReachable && this.seeds.listed.has(address);
  }

  /** An isolated node delays marking peers down, so "up" does not imply reachable. */
  #isReached({ state }: Peer): boolean {
    return state === "up" && !this.#parts.failureDetector.isolated;
  }

  #isStranger(member: Member): boolean {
    const { boot, address, isReachable } = member;
    if (boot === this.#parts.boot) return false;
    const replaces = (other: Peer) => other.address === address;
    if (!isReachable && this.#parts.peers.up().some(replaces)) return false;
    const peer = this.#parts.peers.get(boot);
    if (peer === undefined) return true;
    if (peer.state === "up" || peer.phase === "leaving" || peer.replaced) return false;
    return isReachable || !peer.wasUp;
  }

  #greetAll(nowMs: number): void {
    const rumoured = this.unmet().map(({ member }) => member.address);
    this.#parts.greeter.setSeeds(this.seeds.listed.keys(), nowMs, rumoured);
  }
}

/** A dead member is listed for up to an hour, which must not cost an idle cluster much. */
function refreshMsOf({ isReachable }: Member): number {
  return isReachable ? limits.membersAgainMs : limits.membersWatchMs;
}
