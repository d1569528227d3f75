import { type BootId, type Confirmed, type Receipt, Tag } from "../../protocol/frames.ts";
import { limits } from "../../protocol/limits.ts";
import type { Counters } from "../counters.ts";
import type { Peer } from "../membership/peer.ts";
import type { PeerTable } from "../membership/peer-table.ts";
import type { Outbox } from "../outbox.ts";
import type { StoredRecord } from "../store/stored-record.ts";

interface Ticket {
  readonly number: number;
  readonly record: StoredRecord | undefined;
  readonly peers: number;
  giveUpMs: number;
}

/** Writes that were sent by one flush, and are confirmed together. */
interface Batch {
  readonly first: number;
  readonly last: number;
  readonly confirmedBy: Set<BootId>;
  tickets: Ticket[];
  askDueMs: number;
  tries: number;
}

/**
 * Writes whose clients wait until a number of peers have applied them. After the flush that sent
 * them, one CONFIRM asks the group about the sequence numbers of that flush. Each peer that has
 * applied all of them answers by unicast. The question is repeated, at growing intervals, as long
 * as a client waits.
 *
 * Confirmations may be too few, never too many. A peer that has given up a number never answers. It
 * counts once its digest equals ours, since it then holds what we hold; but not if either side has
 * stubs, as that digest only says that both know the same. A peer that has left meanwhile does not
 * count. A write is not undone when too few peers have confirmed it in time: the client is told how
 * many did.
 */
export class Confirmations {
  readonly #boot: BootId;
  readonly #peers: PeerTable;
  readonly #outbox: Outbox;
  readonly #counters: Counters;
  #unsent: { readonly ticket: Ticket; readonly first: number }[] = [];
  readonly #batches = new Map<number, Batch>();
  #number = 0;
  #waiting = 0;
  #dueMs = Number.POSITIVE_INFINITY;

  constructor(boot: BootId, peers: PeerTable, outbox: Outbox, counters: Counters) {
    this.#boot = boot;
    this.#peers = peers;
    this.#outbox = outbox;
    this.#counters = counters;
  }

  /**
   * Call it in the same turn as the write. `sequence`: the highest number sent so far. Returns a
   * ticket, which comes back through `Outbox.confirmed`; undefined: too many writes wait.
   */
  wait(
    record: StoredRecord | undefined,
    ack: { readonly peers: number; readonly timeoutMs: number },
    sequence: number,
    nowMs: number,
  ): number | undefined {
    if (this.#waiting >= limits.confirmationsMax) {
      this.#counters.confirmations.refused += 1;
      return undefined;
    }
    this.#waiting += 1;
    this.#number += 1;
    this.#counters.confirmations.asked += 1;
    // If the record does not wait to be sent directly after the write, the change was given up
    // already.
    const isToBeSent = record === undefined || record.dirtySince !== undefined;
    const giveUpMs = isToBeSent ? nowMs + ack.timeoutMs : nowMs;
    const ticket = { number: this.#number, record, peers: ack.peers, giveUpMs };
    this.#unsent.push({ ticket, first: sequence + 1 });
    this.#dueMs = Math.min(this.#dueMs, giveUpMs);
    return ticket.number;
  }

  /** Asks for the writes that a flush has sent. `sequence`: the highest number sent. */
  sent(sequence: number, nowMs: number): void {
    if (this.#unsent.length === 0) return;
    // If a peer's later write has replaced this one, nothing was sent for it. All numbers before it
    // count then.
    const last = Math.max(sequence, 1);
    let first = last;
    const tickets: Ticket[] = [];
    this.#unsent = this.#unsent.filter((each) => {
      const { record, giveUpMs } = each.ticket;
      if (record?.dirtySince !== undefined || nowMs >= giveUpMs) return true;
      first = Math.min(first, each.first);
      tickets.push(each.ticket);
      return false;
    });
    if (tickets.length === 0) return;
    const held = this.#batches.get(last);
    if (held !== undefined && held.first <= first) {
      held.tickets.push(...tickets);
      this.#settle(held);
      return;
    }
    if (held !== undefined) tickets.push(...held.tickets);
    const batch: Batch = { first, last, confirmedBy: new Set(), tickets, askDueMs: 0, tries: 0 };
    this.#batches.set(last, batch);
    this.#ask(batch, nowMs);
  }

  /** Unsent changes of this record will never be sent, so nobody can confirm them. */
  givenUp(record: StoredRecord): void {
    for (const { ticket } of this.#unsent) {
      if (ticket.record !== record) continue;
      ticket.giveUpMs = Number.NEGATIVE_INFINITY;
      this.#dueMs = ticket.giveUpMs;
    }
  }

  /** False: nobody waits for this confirmation, or not any more. */
  onConfirmed(peer: Peer, { boot, first, last }: Confirmed): boolean {
    const batch = this.#batches.get(last);
    // A late answer to a former boot of this node is about other numbers.
    if (boot !== this.#boot || batch === undefined || batch.first !== first) return false;
    batch.confirmedBy.add(peer.boot);
    this.#settle(batch);
    return true;
  }

  onReceipt(peer: Peer, { first, last }: Receipt): void {
    if (this.#batches.size === 0) return;
    for (const batch of this.#batches.values()) {
      if (batch.first < first || batch.last > last) continue;
      batch.confirmedBy.add(peer.boot);
      this.#settle(batch);
    }
  }

  /** The peer's digest equals ours: it holds every write that was sent. */
  onEqual(peer: Peer): void {
    for (const batch of this.#batches.values()) {
      batch.confirmedBy.add(peer.boot);
      this.#settle(batch);
    }
  }

  tick(nowMs: number): void {
    if (nowMs < this.#dueMs) return;
    this.#unsent = this.#unsent.filter(({ ticket }) => {
      if (nowMs < ticket.giveUpMs) return true;
      this.#end(ticket, 0);
      return false;
    });
    for (const batch of this.#batches.values()) {
      for (const ticket of batch.tickets) {
        if (nowMs >= ticket.giveUpMs) this.#end(ticket, this.#count(batch));
      }
      this.#keep(
        batch,
        batch.tickets.filter(({ giveUpMs }) => nowMs < giveUpMs),
      );
      if (batch.tickets.length > 0 && nowMs >= batch.askDueMs) this.#ask(batch, nowMs);
    }
    this.#dueMs = this.#earliest();
  }

  /** When `tick` has something to do. If an answer has come since, there may be nothing. */
  get dueMs(): number {
    return this.#dueMs;
  }

  /** The number of writes that wait. */
  get size(): number {
    return this.#waiting;
  }

  #earliest(): number {
    let dueMs = Number.POSITIVE_INFINITY;
    for (const { ticket } of this.#unsent) dueMs = Math.min(dueMs, ticket.giveUpMs);
    for (const batch of this.#batches.values()) {
      dueMs = Math.min(dueMs, batch.askDueMs);
      for (const { giveUpMs } of batch.tickets) dueMs = Math.min(dueMs, giveUpMs);
    }
    return dueMs;
  }

  #ask(batch: Batch, nowMs: number): void {
    const pauseMs = Math.min(limits.confirmRetryMs * 2 ** batch.tries, limits.confirmRetryMsMax);
    batch.askDueMs = nowMs + pauseMs;
    this.#dueMs = Math.min(this.#dueMs, batch.askDueMs);
    batch.tries += 1;
    this.#outbox.multicast([{ tag: Tag.confirm, first: batch.first, last: batch.last }]);
  }

  #settle(batch: Batch): void {
    const count = this.#count(batch);
    for (const ticket of batch.tickets) if (count >= ticket.peers) this.#end(ticket, count);
    this.#keep(
      batch,
      batch.tickets.filter(({ peers }) => count < peers),
    );
  }

  #keep(batch: Batch, tickets: Ticket[]): void {
    batch.tickets = tickets;
    if (tickets.length === 0) this.#batches.delete(batch.last);
  }

  /**
   * The number of peers that confirmed and are still up. One that was restarted has forgotten the
   * write.
   */
  #count(batch: Batch): number {
    let count = 0;
    for (const boot of batch.confirmedBy) if (this.#peers.get(boot)?.state === "up") count += 1;
    return count;
  }

  #end(ticket: Ticket, count: number): void {
    this.#waiting -= 1;
    if (count < ticket.peers) this.#counters.confirmations.tooFew += 1;
    this.#outbox.confirmed(ticket.number, count);
  }
}
