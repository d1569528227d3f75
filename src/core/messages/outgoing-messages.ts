import { backOffMs } from "../../base/back-off.ts";
import { publishBytesOf } from "../../protocol/datagram-room.ts";
import { Tag } from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import type { Counters } from "../counters.ts";
import type { Peer } from "../membership/peer.ts";
import type { Budget, Outbox } from "../outbox.ts";
import { limits } from "./limits.ts";

/** An entry in the linked list of unacknowledged messages, which all peers' senders share. */
export interface Message {
  readonly number: number;
  /** Its offsets in the stream. */
  readonly start: number;
  readonly end: number;
  readonly bytes: Uint8Array;
  /** False for the notices that nodes send each other, which `stats` does not count. */
  readonly isFromClient: boolean;
  readonly publishedMs: number;
  next: Message | undefined;
}

/** Sends the stream of messages to one peer, with a sliding window and go-back-N. */
export class OutgoingMessages {
  /** The peer needs nothing before this offset. */
  acknowledged = 0;
  /** True if the peer was too slow. Publishers do not wait for it until it has caught up. */
  isLagging = false;
  readonly #peer: Peer;
  readonly #counters: Counters["messages"];
  /** The oldest message that the peer has not fully acknowledged. */
  #oldest: Message | undefined;
  #sent = 0;
  readonly #budget: Budget;
  #retries = 0;
  #retryMs = Number.POSITIVE_INFINITY;

  constructor(peer: Peer, budget: Budget, counters: Counters["messages"]) {
    this.#budget = budget;
    this.#peer = peer;
    this.#counters = counters;
  }

  get isIdle(): boolean {
    return this.#oldest === undefined;
  }

  get dueMs(): number {
    if (this.#oldest === undefined) return Number.POSITIVE_INFINITY;
    return Math.min(this.#retryMs, this.#oldest.publishedMs + limits.messageMsMax);
  }

  /** Queues a message that was just appended to the list. A full queue drops its oldest. */
  add(newest: Message): void {
    if (this.#oldest === undefined) {
      this.#oldest = newest;
      this.#advance(newest.start);
    }
    this.giveUp(
      ({ start, number }) =>
        newest.end - start > limits.messageQueueBytesMax ||
        newest.number - number >= limits.messageQueueMax,
    );
  }

  /** Drops the oldest messages while they match `isOver`. */
  giveUp(isOver: (message: Message) => boolean): void {
    while (this.#oldest !== undefined && isOver(this.#oldest)) {
      if (this.#oldest.isFromClient) this.#counters.givenUp += 1;
      this.#advance(this.#oldest.end);
    }
  }

  /** `end` is the highest offset that may have been sent. */
  onAck(next: number, end: number, nowMs: number): void {
    if (next <= this.acknowledged || next > end) return;
    this.#budget.earn(1 + this.#datagramsUpTo(next));
    this.#advance(next);
    this.#retries = 0;
    this.#retryMs = Number.POSITIVE_INFINITY;
    if (nowMs < (this.#oldest?.publishedMs ?? nowMs) + protocolLimits.barrierWarnMs)
      this.isLagging = false;
  }

  /** Sends the stream up to `end`, as far as the window allows. */
  send(end: number, outbox: Outbox, nowMs: number): void {
    const { address, boot, path } = this.#peer;
    let budgetMs = nowMs;
    if (nowMs >= this.#retryMs) {
      budgetMs = this.#budget.spendSpare(this.#datagramsUpTo(this.#sent), nowMs);
      this.#retryMs = Number.POSITIVE_INFINITY;
      this.#retries += 1;
      if (this.#sent > this.acknowledged) this.#counters.retries += 1;
      if (this.#retries > 1) path.startProbing(nowMs);
      this.#sent = this.acknowledged;
    }
    let message = this.#oldest;
    if (message === undefined) return;
    const first = message.start;
    const last = Math.min(end, this.acknowledged + limits.messageWindowBytes);
    while (this.#sent < last) {
      const offset = this.#sent;
      const bytes = new Uint8Array(Math.min(last - offset, publishBytesOf(path.datagramBytes)));
      message = copyStream(message, offset, bytes);
      outbox.unicast(address, [{ tag: Tag.publish, boot, first, offset, bytes }]);
      this.#counters.datagramsSent += 1;
      this.#sent += bytes.length;
    }
    if (this.#sent === this.acknowledged) return;
    const pauseMs = backOffMs(limits.messageRetryMs, this.#retries, limits.messageRetryMsMax);
    this.#retryMs = Math.min(this.#retryMs, Math.max(nowMs + pauseMs, budgetMs));
  }

  /** How many full datagrams the stream needs from the acknowledged part up to this offset. */
  #datagramsUpTo(offset: number): number {
    return Math.ceil((offset - this.acknowledged) / publishBytesOf(this.#peer.path.datagramBytes));
  }

  #advance(offset: number): void {
    this.acknowledged = offset;
    this.#sent = Math.max(this.#sent, offset);
    while (this.#oldest !== undefined && this.#oldest.end <= offset)
      this.#oldest = this.#oldest.next;
  }
}

/** Fills `into` with the stream from `offset` on. Returns the last message that it has read. */
function copyStream(from: Message, offset: number, into: Uint8Array): Message {
  const end = offset + into.length;
  for (let message = from; ; message = message.next) {
    const { start, bytes } = message;
    const part = bytes.subarray(Math.max(0, offset - start), end - start);
    into.set(part, Math.max(0, start - offset));
    if (message.end >= end || message.next === undefined) return message;
  }
}
