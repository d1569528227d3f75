import type { BootId, Member } from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { bootWithTag, startMsOf, tagOf } from "../../session/stamp.ts";
import type { Address } from "../outbox.ts";
import type { KnownMember } from "./known-member.ts";
import { limits } from "./limits.ts";
import type { Peer } from "./peer.ts";
import type { PeerTable } from "./peer-table.ts";
import { continues, missingOf, type Survivor } from "./survivors.ts";

/** A member that was running or unreachable when this node stopped. */
interface Former {
  readonly member: Member;
  /** Undefined for a member that only the file `network` has. */
  readonly survivor?: Survivor;
  /** The cluster time since which an earlier run has missed it already. */
  readonly goneMs?: number | undefined;
  state: "missed" | "back" | "accounted";
}

/**
 * Decides which members of its last run this node misses. They may hold logins and logouts that no
 * running node has, so they count as unreachable, like a member that falls silent while this node runs.
 * Being in sync with a ready peer changes nothing: that peer may have given up waiting for the same
 * member, or may never have heard of it.
 *
 * A peer accounts for a member if it has run beside this node's members since this node stopped, and
 * does not list that member as unreachable. It has seen the member leave, then. That is sound because
 * each ready node lists the members that it misses, or says that its list is not final.
 */
export class FormerMembers {
  readonly #peers: PeerTable;
  readonly #nodesExpected: number;
  readonly #isUnlisted: (address: Address) => boolean;
  #all: readonly Former[] = [];
  /** When this node's last run ended, as far as its disk knows. */
  #endMs = 0;
  #readyMs = Number.POSITIVE_INFINITY;
  #nowMs = 0;
  #wallMs = 0;

  constructor(peers: PeerTable, nodesExpected: number, isUnlisted: (address: Address) => boolean) {
    this.#peers = peers;
    this.#nodesExpected = nodesExpected;
    this.#isUnlisted = isUnlisted;
  }

  /** Takes the members from the disk, which tells them apart better than an address does. */
  recallSurvivors(survivors: readonly Survivor[], endMs: number): void {
    const formers = survivors.map((survivor): Former => {
      const { name, boot = bootWithTag(0), address = "" } = survivor;
      return { member: { name, boot, address, isReachable: false }, survivor, state: "missed" };
    });
    const isOther = ({ member }: Former) => !formers.some((each) => isSame(each.member, member));
    this.#all = [...formers, ...this.#all.filter(isOther)];
    this.#endMs = endMs;
  }

  /** Takes the members from the file `network`, which a node without a disk has too. */
  recallKnown(known: readonly KnownMember[]): void {
    const formers = known.flatMap(({ name, address, tag = 0, goneMs, isLeftRunning }): Former[] => {
      const member = { name, address, boot: bootWithTag(tag), isReachable: false };
      const isNew = !this.#all.some((each) => isSame(each.member, member));
      return isLeftRunning && isNew ? [{ member, goneMs, state: "missed" }] : [];
    });
    this.#all = [...this.#all, ...formers];
  }

  /** The members that are neither back nor accounted for. No call reaches them. */
  missed(): Member[] {
    return this.#missed().map(({ member }) => member);
  }

  /** The missed members, once they are worth a warning and a word to peers. */
  unreachable(): Member[] {
    return this.#readyMs > this.#nowMs || this.#awaitsAccount ? [] : this.missed();
  }

  /**
   * The missed members for a peer's member list, or undefined if that would be a false alarm in a
   * moment: the peer may be one of them, or an account is on its way. A joining node lists none.
   */
  listFor(asker: Peer): Member[] | undefined {
    this.#review();
    if (this.#readyMs > this.#nowMs || this.#missed().length === 0) return [];
    if (this.#awaitsAccount || asker.formerRuns === undefined) return undefined;
    // A disk of release 0.11.0 has no addresses.
    return this.missed().filter(({ address }) => address !== "");
  }

  /** Whether this node has just become ready, and a ready peer may be about to account for a member. */
  get #awaitsAccount(): boolean {
    const isNew = this.#readyMs <= this.#nowMs && this.#nowMs < this.#readyMs + limits.accountMsMax;
    const isAwaited = ({ phase, listRequest, formerRuns }: Peer) =>
      phase === "ready" && (listRequest.unreachable === undefined || formerRuns === undefined);
    return isNew && this.#missed().length > 0 && this.#peers.up().some(isAwaited);
  }

  /** Whether a member from the disk is missed. */
  get missesSurvivor(): boolean {
    return this.#missed().some(({ survivor }) => survivor !== undefined);
  }

  isAccounted(survivor: Survivor): boolean {
    return this.#all.some((each) => each.survivor === survivor && each.state === "accounted");
  }

  /** This node has become ready. */
  conclude(): void {
    this.#readyMs = this.#nowMs;
    this.#review();
  }

  tick(nowMs: number, wallMs: number): void {
    this.#nowMs = nowMs;
    this.#wallMs = wallMs;
    this.#review();
  }

  #review(): void {
    if (!this.#all.some(({ state }) => state === "missed")) return;
    // If a member goes again after its return, the peer table reports that.
    const met = [...this.#peers.all()].filter(({ wasUp }) => wasUp);
    const survivors = this.#all.flatMap(({ survivor }) => survivor ?? []);
    const absent = missingOf(survivors, met, this.#endMs);
    const up = met.filter(({ state }) => state === "up");
    const areAllUp =
      this.#nowMs >= this.#readyMs &&
      this.#nodesExpected > 0 &&
      up.length + 1 >= this.#nodesExpected;
    for (const former of this.#missed()) {
      const { survivor } = former;
      const isBack = survivor
        ? !absent.includes(survivor)
        : met.some((peer) => this.#standsFor(peer, former));
      const isGivenUp = areAllUp || this.#isOld(former) || this.#isRetired(former);
      if (isBack) former.state = "back";
      else if (isGivenUp || up.some((peer) => this.#accounts(peer, former)))
        former.state = "accounted";
    }
  }

  #missed(): Former[] {
    return this.#all.filter(({ state }) => state === "missed");
  }

  #isOld({ goneMs }: Former): boolean {
    if (goneMs === undefined) return this.#nowMs >= this.#readyMs + limits.peerForgetMs;
    // The time is unknown before the first tick.
    return this.#wallMs > 0 && Math.abs(this.#wallMs - goneMs) >= limits.peerForgetMs;
  }

  /**
   * Whether the member was silent in the last run already, and the configured names have dropped it.
   * One that still ran may only have moved, as a pod does with its disk.
   */
  #isRetired({ member, goneMs }: Former): boolean {
    return goneMs !== undefined && this.#nowMs >= this.#readyMs && this.#isUnlisted(member.address);
  }

  /** Whether the peer is this member, and so remembers who ran beside it. */
  #standsFor(peer: Peer, { member, survivor }: Former): boolean {
    if (survivor?.boot !== undefined) return continues(peer, survivor, this.#endMs);
    if (survivor !== undefined) return peer.name === survivor.name;
    const runs = [peer, ...(peer.formerRuns ?? [])];
    return peer.address === member.address || runs.some(({ tag }) => tag === tagOf(member.boot));
  }

  #accounts(peer: Peer, { member, survivor, goneMs }: Former): boolean {
    const { isAnswered, isSearching, unreachable } = peer.listRequest;
    const isMember = this.#all.some((former) => this.#standsFor(peer, former));
    const contact = peer.contacts.find(({ tag }) => tag === tagOf(member.boot));
    if (peer.phase === "joining") {
      // A joining peer lists nobody that it misses, but it searches while its disk names such a member.
      const ranUntilMs = peer.formerRuns?.[0]?.atMs ?? 0;
      const sawItGo = contact?.isLost === false && contact.atMs <= ranUntilMs;
      const hasRunSince = isMember && ranUntilMs > this.#endMs;
      return survivor !== undefined && hasRunSince && sawItGo && isAnswered && !isSearching;
    }
    if (unreachable === undefined || unreachable.some((each) => isSame(each, member))) return false;
    // A peer that came when the member was missed already has only heard of it, and lists no hearsay.
    const hasKnownIt = isMember && startMsOf(peer.boot) <= (goneMs ?? Number.POSITIVE_INFINITY);
    // Peers inherit contacts, also from this node. Only a later one shows that others have run since.
    const isLater = (contact?.atMs ?? 0) > Math.max(this.#endMs, goneMs ?? 0);
    const isCrowdedOut = contact === undefined && goneMs === undefined && this.#hasMovedOn(peer);
    return hasKnownIt || isLater || isCrowdedOut;
  }

  /**
   * Whether the peer was there when this node returned, and boots from after this node's stop fill its
   * excerpt of contacts. Lost contacts say nothing, since an excerpt prefers them at any age.
   */
  #hasMovedOn({ contacts, upSinceMs }: Peer): boolean {
    if (upSinceMs > this.#readyMs || contacts.length < protocolLimits.historyContactsMax)
      return false;
    return contacts.every(({ isLost, atMs }) => isLost || atMs > this.#endMs);
  }
}

function isSame(one: Member, other: Member): boolean {
  return one.address === other.address || isSameBoot(one.boot, other.boot);
}

/** The file `network` has only the tag of a boot, and files of 0.11.0 not even that. */
function isSameBoot(one: BootId, other: BootId): boolean {
  return tagOf(one) !== 0 && tagOf(one) === tagOf(other);
}
