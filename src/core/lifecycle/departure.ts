import { type Phase, Tag } from "../../protocol/frames.ts";
import { compareHashes } from "../store/digest/stubs.ts";
import { Handover, type HandoverParts } from "./handover.ts";
import { limits } from "./limits.ts";

interface Parts extends HandoverParts {
  hasUnsent(): boolean;
}

/**
 * Runs a node's graceful shutdown. First the node hands over the sessions that only it holds, while
 * it keeps serving its clients (see `Handover`). After the clients are gone, their last writes may
 * still be lost in transit, with no node left to resend them. So the node keeps answering until
 * every peer reports the same digest. That wait has a time limit, since under load the digests may
 * never all be equal at once.
 */
export class Departure {
  /** Clients are served until the handover is over. */
  readonly handover: Handover;
  readonly #parts: Parts;
  #begunMs = Number.POSITIVE_INFINITY;
  /** When the final wait began: after the handover, and after the last write was sent. */
  #startedMs = Number.POSITIVE_INFINITY;
  #helloDueMs = Number.POSITIVE_INFINITY;
  #hasLeft = false;

  constructor(parts: Parts, handoverMs: number = limits.handoverMsDefault) {
    this.handover = new Handover(parts, handoverMs);
    this.#parts = parts;
  }

  /** Begins the departure, once the clients are gone. */
  begin(nowMs: number): void {
    this.handover.begin(nowMs);
    this.#begunMs = nowMs;
    this.#startedMs = nowMs;
    this.#helloDueMs = nowMs;
  }

  /** Whether the node has sent LEAVE, after which it sends nothing. */
  get hasLeft(): boolean {
    return this.#hasLeft;
  }

  /** The phase that heartbeats announce. The node that others rely on keeps its phase. */
  phaseOf(phase: Phase): Phase {
    const hasBegun = this.#begunMs < Number.POSITIVE_INFINITY;
    return hasBegun && !this.handover.isLast ? "leaving" : phase;
  }

  /** Whether to ask the peers (again) for their digests. */
  helloDue(nowMs: number): boolean {
    return nowMs >= this.#helloDueMs;
  }

  helloSent(nowMs: number): void {
    if (this.#helloDueMs < Number.POSITIVE_INFINITY) {
      this.#helloDueMs = nowMs + limits.leaveHelloMs;
    }
  }

  tick(nowMs: number): void {
    const { outbox, hasUnsent } = this.#parts;
    if (this.#hasLeft) return;
    this.handover.tick(nowMs);
    if (nowMs < this.#begunMs) return;
    const isSending = hasUnsent() && nowMs < this.#begunMs + limits.leaveFlushMsMax;
    if (isSending || !this.handover.isOver) this.#startedMs = nowMs;
    else if (nowMs >= this.#startedMs + limits.leaveMsMax || this.#haveAll()) {
      this.#hasLeft = true;
      // LEAVE is sent three times, since nobody repairs it.
      for (let times = 0; times < 3; times++) outbox.multicast([{ tag: Tag.leave }]);
    }
  }

  get dueMs(): number {
    const endMs = this.#startedMs + limits.leaveMsMax;
    return Math.min(this.#helloDueMs, this.handover.dueMs, endMs);
  }

  #haveAll(): boolean {
    const { peers, store } = this.#parts;
    for (const { state, phase, heartbeatMs, digest, isBacked } of peers.all()) {
      if (state !== "up" || phase === "leaving") continue;
      // The peer may be stopping too and rely on this node. Only a recent heartbeat shows that.
      if (heartbeatMs < this.#startedMs + limits.leaveHelloMs) return false;
      if (!isBacked && compareHashes(digest, store.trie.root) !== 0) return false;
    }
    return true;
  }
}
