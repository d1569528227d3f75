import { limits } from "./limits.ts";

/** The transport, as the shield uses it. */
export interface Narrowable {
  /** Accepts multicast of these hosts only. False: the system cannot do that. */
  narrow(hosts: ReadonlySet<string>): boolean;
  /** Accepts multicast of all hosts again. */
  widen(): void;
}

/**
 * Protects a node while its multicast group is flooded. Every host of the segment can send to a
 * group. A broken one, another cluster or an attacker may send more than a node can even refuse,
 * since Node needs time to hand over each datagram. So while much multicast is refused, only that
 * of members' hosts is accepted, and the kernel drops the rest. Now and then all hosts are heard
 * for a moment, to see whether the flood goes on.
 *
 * Nobody is shut out for good. A node that starts meanwhile hears the members and makes itself
 * known by unicast. The shield does not stop a sender that claims a member's address.
 */
export class FloodShield {
  readonly #transport: Narrowable;
  /** When the present window for counting refusals began. */
  #windowMs = Number.NEGATIVE_INFINITY;
  #refused = 0;
  /** The hosts that are heard; undefined: all. */
  #hosts: ReadonlySet<string> | undefined;
  /** When the list of hosts is updated next. */
  #dueMs = Number.NEGATIVE_INFINITY;
  #wideFromMs = Number.NEGATIVE_INFINITY;
  /** Whether there is a flood. This stays true while all hosts are heard for a test. */
  isFlooded = false;
  /** How often the group was narrowed to members. */
  narrowed = 0;
  /** When the system last refused to do that. */
  refusedMs = Number.NEGATIVE_INFINITY;

  constructor(transport: Narrowable) {
    this.#transport = transport;
  }

  /** Whether only members are heard by multicast. */
  get isNarrow(): boolean {
    return this.#hosts !== undefined;
  }

  /** A multicast datagram was refused. True: `tick` has something to do. */
  refused(nowMs: number): boolean {
    if (nowMs >= this.#windowMs + limits.floodWindowMs) {
      this.#windowMs = nowMs;
      this.#refused = 0;
    }
    this.#refused += 1;
    return this.#refused === limits.floodRefusalsMax;
  }

  /** `members`: the hosts of peers that have proved that they live. */
  tick(nowMs: number, members: () => ReadonlySet<string>): void {
    if (this.#hosts === undefined) this.#watch(nowMs, members);
    else if (nowMs >= this.#wideFromMs) this.#widen(nowMs);
    else if (nowMs >= this.#dueMs) this.#narrow(members(), nowMs);
  }

  #watch(nowMs: number, members: () => ReadonlySet<string>): void {
    if (this.#refused >= limits.floodRefusalsMax) {
      this.#refused = 0;
      if (nowMs >= this.#dueMs) this.#begin(nowMs, members());
    } else if (this.isFlooded && nowMs >= this.#wideFromMs + limits.floodOverMs) {
      this.isFlooded = false;
    }
  }

  #begin(nowMs: number, members: ReadonlySet<string>): void {
    // A node that knows no members would hear nobody.
    if (members.size === 0) return;
    this.#wideFromMs = nowMs + limits.floodNarrowMs;
    if (!this.#narrow(members, nowMs)) return;
    this.narrowed += 1;
    this.isFlooded = true;
  }

  #narrow(members: ReadonlySet<string>, nowMs: number): boolean {
    this.#dueMs = nowMs + limits.floodLookMs;
    if (this.#hosts?.symmetricDifference(members).size === 0) return true;
    const isDone = this.#transport.narrow(members);
    this.#hosts = isDone ? members : undefined;
    if (isDone) return true;
    // The system would refuse the same list again.
    this.#dueMs = nowMs + limits.floodRetryMs;
    this.refusedMs = nowMs;
    return false;
  }

  #widen(nowMs: number): void {
    this.#hosts = undefined;
    this.#dueMs = nowMs;
    this.#refused = 0;
    this.#transport.widen();
  }
}
