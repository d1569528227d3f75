import { backOffMs } from "../../base/back-off.ts";
import { Feature } from "../../protocol/features.ts";
import { type BootId, type Report, Tag } from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import type { Peer } from "../membership/peer.ts";
import type { PeerTable } from "../membership/peer-table.ts";
import type { Outbox } from "../outbox.ts";
import { limits } from "./limits.ts";

export type Trouble = "slow" | "cutOff";

/**
 * Reports to peers which members this node finds slow or cut off, and collects their reports. A
 * node cannot measure its own pauses or packet loss well, and a single complaint may be the
 * reporter's own fault. So the majority's view is used in elections, and tells a node that it is
 * the slow one.
 */
export class Reports {
  readonly #self: BootId;
  readonly #peers: PeerTable;
  readonly #outbox: Outbox;
  #own: Report = { tag: Tag.report, slow: [], cutOff: [] };
  #agreed: Record<Trouble, readonly BootId[]> = { slow: [], cutOff: [] };
  /** The own report and its receivers as text, to notice a change. */
  #told = "";
  #repeats: number = limits.emptyReports;
  #sendMs = Number.POSITIVE_INFINITY;
  readonly #heard = new Map<Peer, Report & { readonly counter: number; readonly endMs: number }>();

  constructor(self: BootId, peers: PeerTable, outbox: Outbox) {
    this.#self = self;
    this.#peers = peers;
    this.#outbox = outbox;
  }

  get dueMs(): number {
    return Math.min(this.#sendMs, ...[...this.#heard.values()].map(({ endMs }) => endMs));
  }

  get own(): Report {
    return this.#own;
  }

  says(peer: Peer, trouble: Trouble, boot: BootId): boolean {
    return this.#heard.get(peer)?.[trouble].includes(boot) ?? false;
  }

  /** The peers that report this trouble with a node. */
  reporters(trouble: Trouble, boot: BootId): Peer[] {
    return [...this.#peers.up()].filter((peer) => this.says(peer, trouble, boot));
  }

  /** Whether most members other than the node report this trouble with it. */
  isAgreed(trouble: Trouble, boot: BootId): boolean {
    return this.#agreed[trouble].includes(boot);
  }

  receive(peer: Peer, report: Report, nowMs: number): void {
    const counter = peer.replay.taken;
    if (counter < (this.#heard.get(peer)?.counter ?? 0)) return;
    this.#heard.set(peer, { ...report, counter, endMs: nowMs + protocolLimits.reportMs });
  }

  /** Sends this node's findings at once if they have changed, and then at growing pauses. */
  tick(slow: readonly Peer[], cutOff: readonly Peer[], nowMs: number): void {
    for (const [peer, { endMs }] of this.#heard) if (nowMs >= endMs) this.#heard.delete(peer);
    const receivers = [...this.#peers.up()].filter((peer) => peer.supports(Feature.latency));
    this.#own = { tag: Tag.report, slow: bootsOf(slow), cutOff: bootsOf(cutOff) };
    this.#agreed = { slow: this.#count("slow"), cutOff: this.#count("cutOff") };
    const isEmpty = slow.length + cutOff.length === 0;
    const told = isEmpty ? "" : JSON.stringify([this.#own, receivers.map(({ boot }) => boot)]);
    if (told !== this.#told) [this.#told, this.#repeats, this.#sendMs] = [told, 0, nowMs];
    if (nowMs < this.#sendMs) return;
    for (const { address } of receivers) this.#outbox.unicast(address, [this.#own]);
    const pauseMs = backOffMs(limits.reportRetryMs, this.#repeats++, limits.reportRetryMsMax);
    const isOver = isEmpty && this.#repeats >= limits.emptyReports;
    this.#sendMs = isOver ? Number.POSITIVE_INFINITY : nowMs + pauseMs;
  }

  /** Returns the boots that most others report. A joining node has had no time to find out. */
  #count(trouble: Trouble): BootId[] {
    const named = [this.#own, ...this.#heard.values()].flatMap((report) => report[trouble]);
    const ready = [...this.#peers.up()].filter(({ phase }) => phase === "ready");
    return [...new Set(named)].filter((boot) => {
      const own = Number(this.#own[trouble].includes(boot));
      const voters =
        ready.filter((peer) => peer.boot !== boot).length + Number(boot !== this.#self);
      return 2 * (own + this.reporters(trouble, boot).length) > voters;
    });
  }
}

function bootsOf(peers: readonly Peer[]): BootId[] {
  return peers.slice(0, protocolLimits.reportedMax).map(({ boot }) => boot);
}
