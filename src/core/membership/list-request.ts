import type { BootId } from "../../protocol/frames.ts";

/** This boot id comes before all others, so a list that follows it begins at its start. */
export const listStart: BootId = "0".repeat(24);

/** The state of this node's requests for one peer's member list, since that peer came up. */
export class ListRequest {
  readonly upSinceMs: number;
  dueMs: number;
  tries = 0;
  /** The nonce of the open question, or undefined if none is open. */
  nonce: number | undefined;
  /** The last member that the pages so far have named. */
  after: BootId = listStart;
  /** Whether a whole list has come. */
  isAnswered = false;
  /** The flag in the peer's last answer; see `Members`. */
  isSearching = false;

  constructor(nowMs: number) {
    this.upSinceMs = nowMs;
    this.dueMs = nowMs;
  }
}
