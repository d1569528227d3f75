import type { BootId, Member } from "../../protocol/frames.ts";

/** Sorts before all boot ids, and so is the cursor for the first page. */
export const listStart: BootId = "0".repeat(24);

/** The state of this node's requests for one peer's member list, since that peer came up. */
export class ListRequest {
  dueMs: number;
  tries = 0;
  /** The nonce of the pending request, if any. */
  nonce: number | undefined;
  /** The cursor: the last member received so far. */
  after: BootId = listStart;
  /** Whether a whole list has come. */
  isAnswered = false;
  /** The flag in the peer's last answer; see `Members`. */
  isSearching = false;
  /** The unreachable members in the pages so far, if the peer was ready when they were requested. */
  collected: Member[] | undefined;
  /** Those of the last whole list that was requested then. An earlier list lacks the peer's former members. */
  unreachable: readonly Member[] | undefined;

  constructor(nowMs: number) {
    this.dueMs = nowMs;
  }
}
