import { limits } from "../membership/limits.ts";
import type { Peer } from "../membership/peer.ts";
import { mayKnowMore } from "../peer-view.ts";

/**
 * Estimates how many records a join missed because its donor went away, from the record count in
 * that donor's last heartbeat.
 */
export class Shortfall {
  readonly donor: Peer;
  readonly expected: number;
  readonly #untilMs: number;
  missing: number;

  constructor(donor: Peer, held: number, nowMs: number) {
    this.donor = donor;
    this.expected = donor.count + donor.stubs;
    this.missing = this.expected - held;
    this.#untilMs = nowMs + limits.peerForgetMs;
  }

  /** Anti-entropy has brought records, for instance from the disk of the restarted donor. */
  received(records: number): void {
    this.missing -= records;
  }

  isOver(nowMs: number): boolean {
    const isBack = this.donor.state === "up" && !mayKnowMore(this.donor);
    return isBack || this.missing <= 0 || nowMs >= this.#untilMs;
  }
}
