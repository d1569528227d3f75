import { backOffMs } from "../../base/back-off.ts";
import { lru } from "../../base/lru.ts";
import {
  type Acquire,
  type BootId,
  type Claim,
  type Consent,
  type Grant,
  type GrantedLease,
  type Missed,
  Tag,
  withdrawalTerm,
} from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import type { Peer } from "../membership/peer.ts";
import type { Uses } from "../membership/uses.ts";
import type { View } from "./election.ts";
import { LeaseTable } from "./lease-table.ts";
import { limits } from "./limits.ts";

interface Follower {
  hasConsented: boolean;
  /** When the member last answered a claim, or else when it was first sent one. */
  heardMs: number;
  /** When the oldest unanswered claim was sent, or Infinity if there is none. */
  claimedMs: number;
  /** The send time of the latest claim to which the member has consented. */
  consentMs: number;
  /** The send time of the member's latest request in this term, on the member's clock. */
  followedMs: number;
  askDueMs: number;
  tries: number;
  /** Until this time the member may lack a write that was made under a lease. */
  missedUntilMs: number;
}

/** A period in which one node coordinates without a break. */
interface Term {
  readonly number: number;
  readonly followers: Map<BootId, Follower>;
  readonly table: LeaseTable;
  /** When all members had consented or were silent for long enough, or Infinity until then. */
  establishedMs: number;
}

type Parts = Uses<"boot" | "nodesMin" | "peers" | "budget" | "counters">;

/**
 * Grants leases while this node is the coordinator of its view. A new coordinator inherits no
 * state. Instead it grants nothing until every member has consented, which a member does once it
 * sees the same coordinator and uses no earlier lease. The leases of a silent member expire.
 *
 * With `nodesMin`, it also needs recent consent from that many nodes, like a leader lease in Raft.
 * A member consents to one coordinator at a time, so two coordinators that cannot see each other
 * cannot both count it. Consent is renewed only while leases are requested.
 *
 * A holder releases its lease when all nodes have its write, so the next holder can read from
 * memory. If that is in doubt, grants are "cautious" for a while: their holders read from all peers
 * first. If it is known which nodes missed the write, only their grants are cautious.
 */
export class Coordinator {
  dueMs = Number.POSITIVE_INFINITY;
  readonly #parts: Parts;
  readonly #send: (to: BootId, frame: Claim | Consent | Grant) => void;
  #term: Term | undefined;
  #terms = 0;
  /** The last other coordinator. */
  #predecessor: Peer | undefined;
  /** Until when each holder may use the leases of this node's earlier terms. */
  readonly #lentUntilMs = lru<BootId, number>(protocolLimits.peersMax);
  #cautiousUntilMs = Number.NEGATIVE_INFINITY;

  constructor(parts: Parts, send: (to: BootId, frame: Claim | Consent | Grant) => void) {
    this.#parts = parts;
    this.#send = send;
  }

  /** Ends the term, since members may have followed another node meanwhile. */
  resign(): void {
    for (const { holder, grants, expiresMs } of this.#term?.table.all() ?? []) {
      const untilMs = Math.max(expiresMs, this.#lentUntilMs.get(holder) ?? 0);
      if (grants > 0) this.#lentUntilMs.set(holder, untilMs);
    }
    this.#term = undefined;
  }

  onConsent(from: BootId, { term, isGiven }: Consent, nowMs: number): void {
    const follower = this.#term?.number === term ? this.#term.followers.get(from) : undefined;
    if (follower === undefined) return;
    follower.hasConsented ||= isGiven;
    follower.heardMs = nowMs;
    if (isGiven && follower.claimedMs <= nowMs) {
      follower.consentMs = follower.claimedMs;
      follower.askDueMs = follower.consentMs + protocolLimits.consentMs / 2;
      follower.tries = 0;
    }
    follower.claimedMs = Number.POSITIVE_INFINITY;
  }

  /** A member wants to follow another node. The term ends for that once no lease is granted. */
  onWithdrawal(from: BootId): void {
    const term = this.#term;
    if (term?.followers.has(from)) {
      for (const { grants } of term.table.all()) if (grants > 0) return;
      this.resign();
    }
    this.#send(from, { tag: Tag.consent, term: withdrawalTerm, isGiven: false });
  }

  onMissed({ boots }: Missed, nowMs: number): void {
    for (const boot of boots) {
      const follower = this.#term?.followers.get(boot);
      if (follower !== undefined) follower.missedUntilMs = nowMs + protocolLimits.cautionMs;
    }
  }

  onAcquire(from: BootId, acquire: Acquire, nowMs: number): void {
    const follower = this.#term?.followers.get(from);
    // Term 0 withdraws a consent, unless the request is an old one that arrives out of order.
    const isNew = follower?.hasConsented && acquire.sentMs > follower.followedMs;
    if (acquire.term === 0 && isNew) this.resign();
    if (this.#term?.number !== acquire.term) return;
    if (follower !== undefined) follower.followedMs = Math.max(follower.followedMs, acquire.sentMs);
    const { table } = this.#term;
    if (acquire.isPartial) this.#beCautious(nowMs);
    for (const ticket of acquire.released) table.remove(from, ticket);
    for (const wanted of acquire.wanted) {
      const known = table.find(from, wanted.ticket);
      if (known === undefined && table.size >= limits.leaseTableMax) {
        this.#parts.counters.leases.tableFull += 1;
        continue;
      }
      const entry = known ?? table.add(from, wanted);
      entry.askedMs = Math.max(entry.askedMs, acquire.sentMs);
      entry.expiresMs = nowMs + protocolLimits.leaseMs;
      entry.grantDueMs = Number.NEGATIVE_INFINITY;
    }
  }

  tick(view: View, nowMs: number): void {
    this.dueMs = Number.POSITIVE_INFINITY;
    if (view.coordinator !== this.#parts.boot) {
      this.#predecessor = view.peers.find(({ boot }) => boot === view.coordinator);
      this.resign();
      return;
    }
    const term = this.#term ?? this.#begin();
    // Expiry cannot wait for consent, since the peer table forgets a holder once it restarts.
    if (term.table.size > 0) this.#expire(term.table, nowMs);
    if (!this.#hasAllConsent(term, view, nowMs) || term.table.size === 0) return;
    const cutOffUntilMs = this.#cutOffUntilMs(term, view);
    if (nowMs < cutOffUntilMs) {
      this.dueMs = Math.min(this.dueMs, cutOffUntilMs);
      this.#beCautious(nowMs);
    } else if (this.#hasQuorum(term, nowMs)) this.#grant(term, nowMs);
  }

  /**
   * Until when a member that most report as cut off may use a lease of an earlier term. It is not asked
   * for consent, but may have reached that coordinator. One that is cut off itself had no quorum.
   */
  #cutOffUntilMs({ establishedMs }: Term, { cutOff }: View): number {
    if (this.#parts.nodesMin <= 1 || cutOff.length === 0) return Number.NEGATIVE_INFINITY;
    const ownMs = Math.max(...cutOff.map(({ boot }) => this.#lentUntilMs.get(boot) ?? 0));
    const previous = this.#predecessor;
    if (previous === undefined || cutOff.includes(previous)) return ownMs;
    return Math.max(ownMs, Math.min(previous.lastHeardMs, establishedMs) + protocolLimits.leaseMs);
  }

  #begin(): Term {
    this.#terms += 1;
    this.#parts.counters.leases.terms += 1;
    const table = new LeaseTable();
    const establishedMs = Number.POSITIVE_INFINITY;
    this.#term = { number: this.#terms, followers: new Map(), table, establishedMs };
    return this.#term;
  }

  #hasAllConsent(term: Term, { peers }: View, nowMs: number): boolean {
    let hasAll = this.#canvass(term, this.#parts.boot, nowMs);
    for (const { boot, phase } of peers) {
      // A node that starts during a term cannot have a lease of an earlier one.
      const isExempt = term.establishedMs <= nowMs && phase === "joining";
      if (!this.#canvass(term, boot, nowMs) && !isExempt) hasAll = false;
    }
    if (term.followers.size > peers.length + 1) {
      const members = new Set([this.#parts.boot, ...peers.map(({ boot }) => boot)]);
      for (const boot of term.followers.keys()) if (!members.has(boot)) term.followers.delete(boot);
    }
    if (hasAll) term.establishedMs = Math.min(term.establishedMs, nowMs);
    else this.#beCautious(nowMs);
    return hasAll;
  }

  /** Asks a member for its consent if that is due. Returns true if its old leases have ended. */
  #canvass(term: Term, boot: BootId, nowMs: number): boolean {
    let follower = term.followers.get(boot);
    if (follower?.hasConsented) return true;
    follower ??= {
      hasConsented: false,
      heardMs: nowMs,
      claimedMs: nowMs,
      consentMs: Number.NEGATIVE_INFINITY,
      followedMs: Number.NEGATIVE_INFINITY,
      askDueMs: nowMs,
      tries: 0,
      missedUntilMs: Number.NEGATIVE_INFINITY,
    };
    term.followers.set(boot, follower);
    this.#claim(term, boot, follower, nowMs);
    return follower.hasConsented || nowMs >= follower.heardMs + protocolLimits.leaseMs;
  }

  /** Whether `nodesMin` nodes have consented lately. Renews the consents that are getting old. */
  #hasQuorum(term: Term, nowMs: number): boolean {
    if (this.#parts.nodesMin <= 1) return true;
    let count = 0;
    for (const [boot, follower] of term.followers) {
      this.#claim(term, boot, follower, nowMs);
      if (nowMs < follower.consentMs + protocolLimits.consentMs) count += 1;
    }
    return count >= this.#parts.nodesMin;
  }

  #claim({ number }: Term, boot: BootId, follower: Follower, nowMs: number): void {
    if (nowMs >= follower.askDueMs) {
      // Claims ignore the retry budget: only one node sends them, and all locks wait for them.
      follower.askDueMs = nowMs + leaseRetryMs(follower.tries++);
      follower.claimedMs = Math.min(follower.claimedMs, nowMs);
      this.#send(boot, { tag: Tag.claim, term: number });
    }
    this.dueMs = Math.min(this.dueMs, follower.askDueMs);
  }

  #expire(table: LeaseTable, nowMs: number): void {
    for (const { holder, ticket, expiresMs, grants } of table.all()) {
      if (nowMs < expiresMs && this.#parts.peers.get(holder)?.state !== "left") continue;
      table.remove(holder, ticket);
      if (grants === 0) continue;
      this.#parts.counters.leases.expired += 1;
      this.#beCautious(nowMs);
    }
  }

  /**
   * A grant is repeated until the lease comes back, which repairs a lost release. That is urgent only
   * while another lease waits, since a holder that has lost its grant asks again.
   */
  #grant({ number: term, table, followers }: Term, nowMs: number): void {
    const due = new Map<BootId, GrantedLease[]>();
    const heads = table.heads();
    const slackMs = heads.length < table.size ? 0 : limits.leaseRetryMsMax;
    for (const entry of heads) {
      if (nowMs >= entry.grantDueMs + slackMs) {
        entry.grantDueMs = this.#nextGrantMs(entry.holder, entry.grants++, nowMs);
        due.getOrInsert(entry.holder, []).push(entry);
      }
      this.dueMs = Math.min(this.dueMs, entry.grantDueMs + slackMs);
    }
    for (const [holder, all] of due) {
      const missedUntilMs = followers.get(holder)?.missedUntilMs ?? Number.POSITIVE_INFINITY;
      const isCautious = nowMs < Math.max(this.#cautiousUntilMs, missedUntilMs);
      while (all.length > 0) {
        const leases = all.splice(0, protocolLimits.leasesPerFrameMax);
        this.#send(holder, { tag: Tag.grant, boot: holder, term, isCautious, leases });
      }
    }
  }

  /** Counts a grant that is being sent, and returns when to repeat it. */
  #nextGrantMs(holder: BootId, tries: number, nowMs: number): number {
    const retryMs = nowMs + leaseRetryMs(tries);
    if (holder === this.#parts.boot) return retryMs;
    if (tries > 0) return Math.max(retryMs, this.#parts.budget.spend(1, nowMs));
    // The request, the grant and the release each add to the retry budget.
    this.#parts.budget.earn(3);
    return retryMs;
  }

  #beCautious(nowMs: number): void {
    this.#cautiousUntilMs = nowMs + protocolLimits.cautionMs;
  }
}

export function leaseRetryMs(tries: number): number {
  return backOffMs(limits.leaseRetryMs, tries, limits.leaseRetryMsMax);
}
