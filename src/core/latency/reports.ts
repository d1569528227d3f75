import { type BootId, type Report, Tag } from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import type { Peer } from "../membership/peer.ts";
import type { PeerTable } from "../membership/peer-table.ts";
import { limits } from "./limits.ts";

export type Trouble = "slow" | "cutOff";

/**
 * Holds this node's report of the members that it finds slow or cut off, and collects those of its
 * peers. A node cannot measure its own packet loss well, and a single complaint may be the
 * reporter's own fault. So the majority's view is used in elections, and tells a node that it is
 * the slow one. Reports travel with the heartbeats.
 */
export class Reports {
  readonly #self: BootId;
  readonly #peers: PeerTable;
  own: Report = { tag: Tag.report, slow: [], cutOff: [] };
  #agreed: Record<Trouble, readonly BootId[]> = { slow: [], cutOff: [] };
  /** Until this time, peers may still count an earlier report of this node. */
  #toldUntilMs = Number.NEGATIVE_INFINITY;
  readonly #heard = new Map<Peer, Report & { readonly counter: number; readonly endMs: number }>();

  constructor(self: BootId, peers: PeerTable) {
    this.#self = self;
    this.#peers = peers;
  }

  get dueMs(): number {
    let dueMs = Number.POSITIVE_INFINITY;
    for (const { endMs } of this.#heard.values()) dueMs = Math.min(dueMs, endMs);
    return dueMs;
  }

  says(peer: Peer, trouble: Trouble, boot: BootId): boolean {
    return this.#heard.get(peer)?.[trouble].includes(boot) ?? false;
  }

  /** Maps each reported boot to the peers that are up and report it. */
  reporters(trouble: Trouble): Map<BootId, Peer[]> {
    const reporters = new Map<BootId, Peer[]>();
    for (const [peer, report] of this.#heard) {
      for (const boot of peer.state === "up" ? new Set(report[trouble]) : []) {
        reporters.getOrInsert(boot, []).push(peer);
      }
    }
    return reporters;
  }

  /** Whether a majority of the other members report this trouble with the boot. */
  isAgreed(trouble: Trouble, boot: BootId): boolean {
    return this.#agreed[trouble].includes(boot);
  }

  /** Returns whether the peer's report has changed. */
  receive(peer: Peer, report: Report, nowMs: number): boolean {
    const [counter, before] = [peer.replay.taken, this.#heard.get(peer)];
    if (counter < (before?.counter ?? 0)) return false;
    this.#heard.set(peer, { ...report, counter, endMs: nowMs + protocolLimits.reportMs });
    return before === undefined || !isSame(before, report);
  }

  /** Updates this node's own report. Returns whether it has changed. */
  tick(slow: readonly Peer[], cutOff: readonly Peer[], nowMs: number): boolean {
    for (const [peer, { endMs }] of this.#heard) if (nowMs >= endMs) this.#heard.delete(peer);
    const before = this.own;
    this.own = { tag: Tag.report, slow: bootsOf(slow), cutOff: bootsOf(cutOff) };
    this.#agreed = { slow: this.#count("slow"), cutOff: this.#count("cutOff") };
    return !isSame(before, this.own);
  }

  /** Returns the report to send with a heartbeat. A healthy cluster sends none. */
  take(nowMs: number): Report[] {
    const { slow, cutOff } = this.own;
    if (slow.length + cutOff.length > 0) this.#toldUntilMs = nowMs + protocolLimits.reportMs;
    return nowMs < this.#toldUntilMs ? [this.own] : [];
  }

  /** Returns the boots that most others report. A joining node has had no time to find out. */
  #count(trouble: Trouble): BootId[] {
    const reporters = this.reporters(trouble);
    const ready = new Set<BootId>();
    for (const { phase, boot } of this.#peers.up()) if (phase === "ready") ready.add(boot);
    return [...new Set([...this.own[trouble], ...reporters.keys()])].filter((boot) => {
      const own = Number(this.own[trouble].includes(boot));
      const voters = ready.size - Number(ready.has(boot)) + Number(boot !== this.#self);
      return 2 * (own + (reporters.get(boot)?.length ?? 0)) > voters;
    });
  }
}

function bootsOf(peers: readonly Peer[]): BootId[] {
  return peers.slice(0, limits.reportedWithHeartbeatMax).map(({ boot }) => boot);
}

function isSame(one: Report, other: Report): boolean {
  return `${one.slow} ${one.cutOff}` === `${other.slow} ${other.cutOff}`;
}
