import type { Now } from "../../base/now.ts";
import { foundBytesOf } from "../../protocol/datagram-room.ts";
import type { DeltaCodec, DeltaPacker, RecordReader } from "../../protocol/delta-codec.ts";
import { type Credit, type Fetch, Tag, type Want } from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { hasLife, wholeDelta } from "../../session/record.ts";
import { stampTimeOf } from "../../session/stamp.ts";
import type { Peer } from "../membership/peer.ts";
import type { Uses } from "../membership/uses.ts";
import { leafLevel } from "../store/digest/digest-trie.ts";
import type { Store } from "../store/store.ts";
import { syncEventsOf } from "../stream/peer-stream.ts";
import { endOfTransfer } from "./incoming-transfer.ts";
import { limits } from "./limits.ts";
import { OutgoingTransfer } from "./outgoing-transfer.ts";

interface Parts extends Uses<"outbox" | "counters"> {
  readonly store: Store;
  readonly codec: DeltaCodec;
  /** While this node restores from disk: the time of the last write on that disk. */
  restoringUntilMs(): number | undefined;
  /** Whether the ready peers make up `nodesMin` without this node. */
  isDispensable(): boolean;
  /** Whether this node lacks acknowledged writes, which a joining peer would then miss too. */
  isCatchingUp(asker: Peer, nowMs: number): boolean;
}

/** Serves a bounded number of transfers to peers, each as fast as its receiver grants credit. */
export class Donor {
  readonly #parts: Parts;
  readonly #packer: DeltaPacker;
  readonly #transfers = new Map<string, OutgoingTransfer>();

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#packer = parts.codec.packer();
  }

  onWant(peer: Peer, want: Want, now: Now): void {
    const nowMs = now.monotonicMs;
    const key = keyOf(peer, want.transfer);
    // A receiver repeats its WANT if no chunk has arrived; the transfer then goes on.
    let transfer = this.#transfers.get(key);
    if (transfer === undefined) {
      // A node that reads single records asks several peers, and does not rely on one.
      const isRead = want.ranges.every(({ level }) => level > leafLevel);
      this.#dropSilent(nowMs);
      const isFull =
        this.transferCount >= limits.transferOutgoingMax ||
        this.#transfers.size >= limits.transfersKeptMax;
      if (this.#isEarly(isRead) || isFull || (!isRead && this.#wouldMislead(peer, nowMs))) {
        this.#parts.counters.reconcile.transfersRefused += 1;
        this.#parts.outbox.unicast(peer.address, [endOfTransfer(want.transfer)]);
        return;
      }
      transfer = this.#open(peer, want, now);
      this.#transfers.set(key, transfer);
    }
    const window = Math.min(limits.transferCreditEveryChunks, protocolLimits.transferWindowChunks);
    const first = { ...endOfTransfer(want.transfer), window };
    this.#serve(peer, transfer, first, nowMs);
  }

  /** Returns false if the transfer is unknown, or the credit is for unsent chunks. */
  onCredit(peer: Peer, credit: Credit, nowMs: number): boolean {
    const key = keyOf(peer, credit.transfer);
    if (credit.window === 0) return this.#transfers.delete(key);
    const transfer = this.#transfers.get(key);
    return transfer !== undefined && this.#serve(peer, transfer, credit, nowMs);
  }

  /** Answers for one session, with the whole record if it fits a datagram. */
  onFetch(peer: Peer, fetch: Fetch, nowMs: number): void {
    if (this.#wouldMislead(peer, nowMs)) return;
    const { nonce } = fetch;
    const held = this.#parts.store.find(fetch.id);
    const record = held ?? this.#parts.store.backing.backlog.spilled(fetch.id);
    // Without its create or destroy, a record shows only that the session existed, like a stub.
    if (record === undefined || !hasLife(record)) {
      const tag = this.#parts.store.needsFetch(fetch.id) ? Tag.evicted : Tag.absent;
      this.#parts.outbox.unicast(peer.address, [{ tag, nonce }]);
      return;
    }
    this.#parts.counters.reconcile.fetchesServed += 1;
    this.#packer.add(wholeDelta(record), Number.POSITIVE_INFINITY);
    const whole = this.#packer.take();
    const fits = whole.length <= foundBytesOf(peer.path.datagramBytes);
    const block = fits ? whole : whole.subarray(0, 0);
    // This datagram is not acknowledged, so a large one triggers a check of the path MTU.
    if (whole.length > foundBytesOf(protocolLimits.datagramBytesMin)) peer.path.doubt(nowMs);
    const kept = held?.gaveUp === false;
    this.#parts.outbox.unicast(peer.address, [{ tag: Tag.found, nonce, kept, block }]);
  }

  /** Short transfers are excluded, since each stays for seconds if its last credit is lost. */
  get transferCount(): number {
    return [...this.#transfers.values()].filter(({ isShort }) => !isShort).length;
  }

  /**
   * Refuses transfers during a restore, since a peer would take the partial state as complete. But
   * this node already serves clients, so its peers' locks and reads need an answer. They get the
   * writes since its start, unless that answer would count towards `nodesMin`.
   */
  #isEarly(isRead: boolean): boolean {
    return this.#parts.restoringUntilMs() !== undefined && !(isRead && this.#parts.isDispensable());
  }

  #wouldMislead(peer: Peer, nowMs: number): boolean {
    return peer.phase === "joining" && this.#parts.isCatchingUp(peer, nowMs);
  }

  #open(peer: Peer, want: Want, { monotonicMs, wallMs }: Now): OutgoingTransfer {
    this.#parts.counters.reconcile.transfersOut += 1;
    const oldTime = stampTimeOf(wallMs - protocolLimits.underWayMs);
    const onRecord = ({ latestTime }: RecordReader) => {
      this.#parts.counters.reconcile.recordsSent += 1;
      if (latestTime < oldTime) syncEventsOf(peer).gaveOld();
    };
    const onStub = () => {
      this.#parts.counters.reconcile.stubsSent += 1;
    };
    // A transfer may pause in the middle of a block, so it needs its own packer.
    const packer = this.#parts.codec.packer();
    // A restored session is not sent, since its logout may still be unread on disk.
    const untilMs = this.#parts.restoringUntilMs();
    const sinceTime = untilMs === undefined ? 0 : stampTimeOf(untilMs + 1);
    const omitsAged = this.#parts.store.trie.omitsAged && peer.phase !== "joining";
    const source = { store: this.#parts.store, packer, sinceTime, omitsAged, onRecord, onStub };
    return new OutgoingTransfer(want.transfer, want.ranges, source, monotonicMs);
  }

  /** Returns false if the credit is for chunks that were never sent. */
  #serve(peer: Peer, transfer: OutgoingTransfer, credit: Credit, nowMs: number): boolean {
    const chunks = transfer.credited(credit, peer.path, nowMs);
    if (chunks === "unasked") return false;
    if (chunks === "outgrown") {
      // The receiver keeps what it has, and asks again for the rest.
      this.#transfers.delete(keyOf(peer, transfer.id));
      this.#parts.outbox.unicast(peer.address, [endOfTransfer(transfer.id)]);
      return true;
    }
    for (const chunk of chunks) {
      this.#parts.counters.reconcile.chunksSent += 1;
      this.#parts.outbox.unicast(peer.address, [chunk]);
    }
    return true;
  }

  /**
   * Under packet loss, transfers whose last credit was lost would fill the table and block reads. One
   * of a single chunk may go early, since a receiver that lacks it repeats its WANT.
   */
  #dropSilent(nowMs: number): void {
    const isFull = this.#transfers.size >= limits.transfersKeptMax;
    for (const [key, { isOneChunk, lastCreditMs }] of this.#transfers) {
      const keptMs = isFull && isOneChunk ? limits.oneChunkKeptMs : limits.transferSilenceMs;
      if (nowMs - lastCreditMs >= keptMs) this.#transfers.delete(key);
    }
  }
}

function keyOf(peer: Peer, transfer: number): string {
  return `${peer.boot}:${transfer}`;
}
