import {
  type Acquire,
  type BootId,
  type Claim,
  type Consent,
  type Grant,
  Tag,
  type WantedLease,
  withdrawalTerm,
} from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import type { Counters } from "../counters.ts";
import type { Budget } from "../outbox.ts";
import { leaseRetryMs } from "./coordinator.ts";
import { limits } from "./limits.ts";

type Send = (to: BootId, frame: Acquire | Claim | Consent, missed?: readonly BootId[]) => void;

/** A lease that this node wants or holds. */
export interface HeldLease extends WantedLease {
  readonly key: string;
  /** The commands that wait for it, the oldest first. */
  readonly waiters: { readonly done: (lease?: HeldLease) => void; readonly giveUpMs: number }[];
  askDueMs: number;
  tries: number;
  /** The number of commands that still use the lease. */
  users: number;
  sharedUntilMs: number;
  validUntilMs: number;
  isCautious: boolean;
  /** Whether a command has run under it, and waits for peers. */
  awaitsPeers: boolean;
}

/**
 * Acquires leases from the coordinator and releases them. Commands on the same keys share a lease,
 * since a node runs them one after another anyway. Leases are not cached for later use: if this
 * node died, their keys would be blocked until they expired.
 *
 * A lease is timed from its request, on this node's clock, so it expires here before it expires at
 * the coordinator (Gray and Cheriton 1989). Asking for a held lease again renews it in the same way.
 */
export class LeaseHolder {
  dueMs = Number.POSITIVE_INFINITY;
  readonly #send: Send;
  readonly #budget: Budget;
  /** The retry budget allows no request to be repeated before this. */
  #budgetMs = Number.NEGATIVE_INFINITY;
  readonly #counters: Counters["leases"];
  readonly #wanted = new Map<number, HeldLease>();
  readonly #held = new Map<number, HeldLease>();
  /** The latest lease for each set of slots. */
  readonly #byKey = new Map<string, HeldLease>();
  readonly #released: number[] = [];
  #coordinator: BootId | undefined;
  /** The coordinator's term to which this node has consented, or 0. */
  #term = 0;
  /** The coordinator that may still count on this node's consent, and until when. */
  #promise: { readonly to: BootId; readonly untilMs: number } | undefined;
  #ticket = 0;
  /** The times in frames are ahead of the monotonic clock by this much. */
  #missedMs = 0;
  #partialUntilMs = Number.NEGATIVE_INFINITY;
  /** The members that may lack a recent write. Requests name each one until its time here. */
  readonly #missed = new Map<BootId, number>();

  constructor(send: Send, budget: Budget, counters: Counters) {
    this.#budget = budget;
    this.#send = send;
    this.#counters = counters.leases;
  }

  /**
   * Calls `done` at once or later. It gets no lease after a timeout, or if too many are requested.
   */
  acquire(slots: readonly number[], nowMs: number, done: (lease?: HeldLease) => void): void {
    const key = slots.join();
    const latest = this.#byKey.get(key);
    const giveUpMs = nowMs + protocolLimits.leaseWaitMsMax;
    if (latest !== undefined && nowMs < latest.sharedUntilMs) {
      latest.users += 1;
      done(latest);
    } else if (latest?.users === 0) latest.waiters.push({ done, giveUpMs });
    else if (this.#wanted.size < limits.leasesWantedMax) {
      this.#want(key, slots, nowMs).waiters.push({ done, giveUpMs });
    } else {
      this.#counters.refused += 1;
      done();
    }
  }

  /** `missed` lists the members that may lack what was written under the lease. */
  release(lease: HeldLease, missed: readonly BootId[] | "unknown", nowMs: number): void {
    const untilMs = nowMs + protocolLimits.leaseMs;
    if (missed === "unknown") this.#partialUntilMs = untilMs;
    else for (const boot of missed) this.#missed.set(boot, untilMs);
    lease.users -= 1;
    if (lease.users === 0) this.#drop(lease);
  }

  /** Ages all leases and requests by a time that the monotonic clock has not counted. */
  missed(ms: number): void {
    this.#missedMs += ms;
    for (const lease of this.#held.values()) {
      lease.validUntilMs -= ms;
      lease.sharedUntilMs -= ms;
    }
  }

  follow(coordinator: BootId | undefined): void {
    if (coordinator === this.#coordinator) return;
    this.#coordinator = coordinator;
    this.#term = 0;
  }

  /** `rivals` are the peers that may coordinate. */
  onClaim(from: BootId, { term }: Claim, rivals: readonly BootId[], nowMs: number): void {
    const isFree = from === this.#coordinator && !this.#isPromisedElsewhere(from, rivals, nowMs);
    const isInUse = this.#held.values().some(({ validUntilMs }) => nowMs < validUntilMs);
    if (isFree && term > this.#term && !isInUse) {
      this.#term = term;
      for (const lease of this.#wanted.values()) lease.askDueMs = nowMs;
      if (this.#wanted.size > 0) this.dueMs = nowMs;
    }
    const isGiven = isFree && term === this.#term;
    const untilMs = nowMs + protocolLimits.consentMs + protocolLimits.leaseMs;
    if (isGiven) this.#promise = { to: from, untilMs };
    this.#send(from, { tag: Tag.consent, term, isGiven });
  }

  /** A former coordinator no longer counts on this node. */
  onDismissal(from: BootId): void {
    if (from === this.#promise?.to && from !== this.#coordinator) this.#promise = undefined;
  }

  onGrant(from: BootId, { term, isCautious, leases }: Grant, nowMs: number): void {
    if (from !== this.#coordinator || term !== this.#term) return;
    for (const { ticket, askedMs: sentMs } of leases) {
      const askedMs = sentMs - this.#missedMs;
      const lease = this.#wanted.get(ticket);
      const held = this.#held.get(ticket);
      if (lease === undefined && held === undefined) this.#giveBack(ticket);
      const untilMs = Math.min(askedMs, nowMs) + protocolLimits.leaseMs;
      // A lease that has expired stays so, since another node may have held it in between.
      if (held !== undefined && nowMs < held.validUntilMs)
        held.validUntilMs = Math.max(held.validUntilMs, untilMs);
      // A grant with too little time left is renewed by the next request.
      if (lease === undefined || nowMs >= askedMs + protocolLimits.leaseMs / 2) continue;
      this.#wanted.delete(ticket);
      this.#held.set(ticket, lease);
      this.#counters.acquired += 1;
      lease.validUntilMs = untilMs;
      lease.askDueMs = askedMs + limits.leaseRenewMs;
      lease.sharedUntilMs = nowMs + limits.leaseSharedMs;
      lease.isCautious = isCautious;
      lease.users = lease.waiters.length;
      for (const { done } of lease.waiters.splice(0)) done(lease);
    }
  }

  /**
   * `renews` says whether a large session delays the writes under leases, so that these are renewed.
   * Returns whether a command has waited for so long that the coordinator may not hear this node.
   */
  tick(renews: boolean, nowMs: number): boolean {
    if (nowMs < this.dueMs && !renews) return false;
    this.dueMs = Number.POSITIVE_INFINITY;
    const due: HeldLease[] = [];
    let waitedMs = 0;
    for (const lease of this.#wanted.values()) {
      const { waiters } = lease;
      const giveUpMs = waiters[0]?.giveUpMs ?? Number.POSITIVE_INFINITY;
      waitedMs = Math.max(waitedMs, nowMs + protocolLimits.leaseWaitMsMax - giveUpMs);
      const late = waiters.splice(0, waiters.findLastIndex((each) => nowMs >= each.giveUpMs) + 1);
      if (waiters.length === 0) this.#drop(lease);
      else if (nowMs >= lease.askDueMs) {
        lease.askDueMs = Math.max(nowMs + leaseRetryMs(lease.tries++), this.#budgetMs);
        due.push(lease);
      }
      this.dueMs = Math.min(this.dueMs, lease.askDueMs);
      this.#counters.timedOut += late.length;
      for (const { done } of late) done();
    }
    if (renews && this.#term !== 0) due.push(...this.#dueRenewals(nowMs));
    const repeats = due.filter(({ tries }) => tries > 1).length / protocolLimits.leasesPerFrameMax;
    if (repeats > 0) this.#budgetMs = this.#budget.spend(Math.ceil(repeats), nowMs);
    while (due.length + this.#released.length > 0) this.#sendSome(due, nowMs);
    return waitedMs >= limits.leaseWaitUsualMsMax;
  }

  #dueRenewals(nowMs: number): HeldLease[] {
    const due: HeldLease[] = [];
    for (const lease of this.#held.values()) {
      // A command that has yet to run can try again, and must not keep other nodes waiting.
      if (!lease.awaitsPeers || nowMs >= lease.validUntilMs) continue;
      if (nowMs >= lease.askDueMs) {
        lease.askDueMs = nowMs + limits.leaseRenewMs;
        due.push(lease);
      }
      this.dueMs = Math.min(this.dueMs, lease.askDueMs);
    }
    return due;
  }

  /** If so, the consent is withdrawn, and the next claim may find this node free. */
  #isPromisedElsewhere(claimant: BootId, rivals: readonly BootId[], nowMs: number): boolean {
    const promise = this.#promise;
    if (promise === undefined || promise.to === claimant || nowMs >= promise.untilMs) return false;
    if (!rivals.includes(promise.to)) return false;
    this.#send(promise.to, { tag: Tag.claim, term: withdrawalTerm });
    return true;
  }

  #want(key: string, slots: readonly number[], nowMs: number): HeldLease {
    this.#ticket = (this.#ticket + 1) >>> 0;
    const lease: HeldLease = {
      ticket: this.#ticket,
      slots,
      key,
      waiters: [],
      askDueMs: nowMs,
      tries: 0,
      users: 0,
      sharedUntilMs: Number.NEGATIVE_INFINITY,
      validUntilMs: Number.NEGATIVE_INFINITY,
      isCautious: false,
      awaitsPeers: false,
    };
    this.#wanted.set(lease.ticket, lease);
    this.#byKey.set(key, lease);
    this.dueMs = Number.NEGATIVE_INFINITY;
    return lease;
  }

  #drop(lease: HeldLease): void {
    this.#wanted.delete(lease.ticket);
    this.#held.delete(lease.ticket);
    if (this.#byKey.get(lease.key) === lease) this.#byKey.delete(lease.key);
    this.#giveBack(lease.ticket);
  }

  #giveBack(ticket: number): void {
    this.#released.push(ticket);
    this.dueMs = Number.NEGATIVE_INFINITY;
  }

  /** Sends as many requests and releases as fit the smallest datagram. */
  #sendSome(due: WantedLease[], nowMs: number): void {
    for (const [boot, untilMs] of this.#missed) if (nowMs >= untilMs) this.#missed.delete(boot);
    const isPartial = nowMs < this.#partialUntilMs || this.#missed.size > protocolLimits.missedMax;
    const missed = isPartial ? [] : [...this.#missed.keys()];
    let room: number = protocolLimits.leaseSlotsMax;
    const fitting = due.slice(0, protocolLimits.leasesPerFrameMax).filter(({ slots }) => {
      room -= slots.length;
      return room >= 0;
    });
    const acquire = {
      tag: Tag.acquire,
      term: this.#term,
      sentMs: Math.floor(nowMs + this.#missedMs),
      isPartial,
      wanted: due.splice(0, fitting.length),
      released: this.#released.splice(0, limits.releasesPerFrameMax),
    };
    if (this.#coordinator !== undefined) this.#send(this.#coordinator, acquire, missed);
  }
}
