import { type Publish, type Published, Tag } from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { ackOfAll, type WriteBarrier } from "../consistency/write-barrier.ts";
import type { Counters } from "../counters.ts";
import { type Peer, perPeer } from "../membership/peer.ts";
import type { Uses } from "../membership/uses.ts";
import { isAwaited } from "../peer-view.ts";
import { encodeMessage, IncomingMessages, type MessageListener } from "./incoming-messages.ts";
import { limits } from "./limits.ts";
import { type Message, OutgoingMessages } from "./outgoing-messages.ts";
import { Questions, questionChannel } from "./questions.ts";

/** The channel on which nodes with a backing store exchange notices; see PROTOCOL.md. */
export const backingChannel = Uint8Array.from("\0backing", (text) => text.charCodeAt(0));

const incomingOf = perPeer(() => new IncomingMessages());

/** A publisher that waits until the peers have the stream up to `end`. */
interface Waiter {
  readonly end: number;
  readonly untilMs: number;
  readonly done: () => void;
}

interface Parts extends Uses<"boot" | "peers" | "outbox" | "budget" | "counters"> {
  readonly barrier: WriteBarrier;
  /** Gets the messages that nodes send to each other, which no client sees. */
  onNotice(peer: Peer, text: Uint8Array): void;
}

/**
 * Delivers published messages to the peers that are up: at most once each, and in the order of
 * publication. Messages are not replicated state, so only their own retries make up for loss.
 *
 * They have a separate stream because they need an order, which the stream of deltas lacks. A
 * message often means "look at this key", so it is sent only once the peers have the writes that
 * preceded it.
 */
export class Messages {
  readonly questions: Questions;
  readonly #parts: Parts;
  readonly #counters: Counters["messages"];
  readonly #outgoing = new Map<Peer, OutgoingMessages>();
  readonly #toAcknowledge = new Set<Peer>();
  readonly #waiters: Waiter[] = [];
  #newest: Message | undefined;
  #appended = 0;
  #end = 0;
  /** The stream may be sent up to this offset. The rest waits at the write barrier. */
  #released = 0;
  #subscriber: MessageListener | undefined;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#counters = parts.counters.messages;
    const send = (text: Uint8Array, followsWrites: boolean, nowMs: number) => {
      // A question that passed the write barrier would release earlier messages too soon.
      const waits = followsWrites || this.#released < this.#end;
      this.publish(questionChannel, text, nowMs, waits ? () => {} : undefined);
    };
    this.questions = new Questions({ boot: parts.boot, peers: parts.peers, send });
  }

  /** Sets the listener for messages of peers. It is called within `Replica.receive`. */
  subscribe(listener: MessageListener): void {
    this.#subscriber = listener;
  }

  /**
   * Sends a message of at most `messageBytesMax`. `done` is called, at once or within a tick, when
   * the peers have it or were too slow. Without `done` the message does not wait for writes.
   */
  publish(channel: Uint8Array, text: Uint8Array, nowMs: number, done?: () => void): void {
    const isFromClient = !isOfNodes(channel);
    if (isFromClient) this.#counters.published += 1;
    for (const peer of this.#parts.peers.up()) {
      if (!this.#outgoing.has(peer)) {
        this.#outgoing.set(peer, new OutgoingMessages(peer, this.#parts.budget, this.#counters));
      }
    }
    if (this.#outgoing.size === 0) {
      done?.();
      return;
    }
    const { end } = this.#append(encodeMessage(channel, text), isFromClient, nowMs);
    if (done === undefined) this.#released = end;
    else {
      this.#parts.barrier.wait(ackOfAll, nowMs, (_holders, _isEverywhere, thenMs) => {
        this.#released = Math.max(this.#released, end);
        this.#waiters.push({ end, untilMs: thenMs + protocolLimits.barrierMsMax, done });
      });
    }
  }

  receive(peer: Peer, frame: Publish | Published, nowMs: number): void {
    if (frame.tag === Tag.published) {
      this.#outgoing.get(peer)?.onAck(frame.next, this.#released, nowMs);
    } else {
      const listener: MessageListener = (channel, text) => {
        if (isSame(channel, backingChannel)) return this.#parts.onNotice(peer, text);
        if (isSame(channel, questionChannel)) return this.questions.receive(peer, text, nowMs);
        this.#counters.received += 1;
        this.#subscriber?.(channel, text);
      };
      incomingOf(peer).take(frame, listener, this.#counters);
      this.#toAcknowledge.add(peer);
    }
  }

  /** Whether some peer does not have all messages yet. */
  get pending(): boolean {
    return this.#newest !== undefined;
  }

  /** The bytes of the messages that wait for the slowest peer. */
  get queuedBytes(): number {
    const acknowledged = [...this.#outgoing.values()].map(({ acknowledged }) => acknowledged);
    return this.#end - Math.min(this.#end, ...acknowledged);
  }

  get dueMs(): number {
    let dueMs = Math.min(
      this.#waiters[0]?.untilMs ?? Number.POSITIVE_INFINITY,
      this.questions.dueMs,
    );
    for (const outgoing of this.#outgoing.values()) dueMs = Math.min(dueMs, outgoing.dueMs);
    return dueMs;
  }

  tick(nowMs: number): void {
    for (const peer of this.#toAcknowledge) {
      const ack = { tag: Tag.published, boot: peer.boot, next: incomingOf(peer).next };
      this.#parts.outbox.unicast(peer.address, [ack]);
    }
    if (this.#toAcknowledge.size > 0) this.#toAcknowledge.clear();
    let isIdle = true;
    for (const [peer, outgoing] of this.#outgoing) {
      const isGone = peer.state !== "up";
      outgoing.giveUp(({ publishedMs }) => isGone || nowMs >= publishedMs + limits.messageMsMax);
      if (isGone) this.#outgoing.delete(peer);
      else if (peer.hasAnnounced) outgoing.send(this.#released, this.#parts.outbox, nowMs);
      isIdle &&= outgoing.isIdle;
    }
    if (isIdle) this.#newest = undefined;
    if (this.#waiters.length > 0) this.#answer(nowMs);
    this.questions.tick(nowMs);
  }

  #append(bytes: Uint8Array, isFromClient: boolean, publishedMs: number): Message {
    const start = this.#end;
    const end = start + bytes.length;
    const number = ++this.#appended;
    const message = { number, start, end, bytes, isFromClient, publishedMs, next: undefined };
    this.#end = end;
    if (this.#newest !== undefined) this.#newest.next = message;
    this.#newest = message;
    for (const outgoing of this.#outgoing.values()) outgoing.add(message);
    return message;
  }

  #answer(nowMs: number): void {
    const overdue = this.#waiters.findLast(({ untilMs }) => nowMs >= untilMs)?.end ?? 0;
    let reached = Number.POSITIVE_INFINITY;
    for (const [peer, outgoing] of this.#outgoing) {
      if (outgoing.acknowledged < overdue) outgoing.isLagging = true;
      if (isAwaited(peer) && !outgoing.isLagging)
        reached = Math.min(reached, outgoing.acknowledged);
    }
    const waiting = this.#waiters.findIndex(({ end }) => end > reached);
    const answered = this.#waiters.splice(0, waiting < 0 ? this.#waiters.length : waiting);
    for (const { done } of answered) done();
  }
}

function isSame(one: Uint8Array, other: Uint8Array): boolean {
  return one.length === other.length && one.every((byte, at) => byte === other[at]);
}

/** Whether the channel is reserved for nodes, so that clients may not use it. */
export function isOfNodes(channel: Uint8Array): boolean {
  return isSame(channel, backingChannel) || isSame(channel, questionChannel);
}
