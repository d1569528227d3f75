import type { Now } from "../../base/now.ts";
import { foundBytesOf } from "../../protocol/datagram-room.ts";
import type { DeltaCodec, DeltaPacker, RecordReader } from "../../protocol/delta-codec.ts";
import { type Credit, type Fetch, Tag, type Want } from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { hasLife, wholeDelta } from "../../session/record.ts";
import { stampTimeOf } from "../../session/stamp.ts";
import type { Peer } from "../membership/peer.ts";
import type { Uses } from "../membership/uses.ts";
import { holdsMore } from "../peer-view.ts";
import { leafLevel } from "../store/digest/digest-trie.ts";
import type { Store } from "../store/store.ts";
import { syncEventsOf } from "../stream/peer-stream.ts";
import { endOfTransfer, firstWindow } from "./incoming-transfer.ts";
import { limits } from "./limits.ts";
import { OutgoingTransfer } from "./outgoing-transfer.ts";

interface Parts extends Uses<"outbox" | "counters"> {
  readonly peers: { up(): IteratorObject<Peer> };
  readonly store: Store;
  readonly codec: DeltaCodec;
  /** Whether most peers report this node as slow. */
  isSlow(): boolean;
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
        this.#count(isRead) >= (isRead ? limits.transferReadsMax : limits.transferOutgoingMax) ||
        (!isRead && this.#isLinkTaken(peer)) ||
        this.#transfers.size >= limits.transfersKeptMax;
      if (this.#isEarly(isRead) || isFull || (!isRead && this.#wouldMislead(peer, nowMs))) {
        this.#parts.counters.reconcile.transfersRefused += 1;
        this.#parts.outbox.unicast(peer.address, [endOfTransfer(want.transfer)]);
        return;
      }
      transfer = this.#open(peer, want, now);
      transfer.isRead = isRead;
      this.#transfers.set(key, transfer);
    }
    this.#serve(peer, transfer, { ...endOfTransfer(want.transfer), window: firstWindow() }, nowMs);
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
      // A joining node takes "absent" as final.
      const mayExist = peer.phase === "joining" && this.#parts.peers.up().some(holdsMore);
      const tag = mayExist || this.#parts.store.needsFetch(fetch.id) ? Tag.evicted : Tag.absent;
      this.#parts.outbox.unicast(peer.address, [{ tag, nonce }]);
      return;
    }
    this.#packer.add(wholeDelta(record), Number.POSITIVE_INFINITY);
    const whole = this.#packer.take();
    const fits = whole.length <= foundBytesOf(peer.path.datagramBytes);
    const block = fits ? whole : whole.subarray(0, 0);
    // This datagram is not acknowledged, so a large one triggers a check of the path MTU.
    if (whole.length > foundBytesOf(protocolLimits.datagramBytesMin)) peer.path.startProbing(nowMs);
    const kept = held?.gaveUp === false;
    this.#parts.outbox.unicast(peer.address, [{ tag: Tag.found, nonce, kept, block }]);
  }

  get transferCount(): number {
    return this.#count(false);
  }

  /** One bulk transfer fills a narrow link. Ready peers can get its records from each other. */
  #isLinkTaken({ phase }: Peer, own?: OutgoingTransfer): boolean {
    const isTaken = this.#transfers.values().some((one) => one !== own && one.isNarrow);
    return isTaken && phase === "ready" && this.#parts.isSlow();
  }

  /** Short transfers are excluded, since each stays for seconds if its last credit is lost. */
  #count(isRead: boolean): number {
    return [...this.#transfers.values()].filter((one) => !one.isShort && one.isRead === isRead)
      .length;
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
    // A transfer may pause in the middle of a block, so it needs its own packer.
    const packer = this.#parts.codec.packer();
    // A restored session is not sent, since its logout may still be unread on disk.
    const untilMs = this.#parts.restoringUntilMs();
    const sinceTime = untilMs === undefined ? 0 : stampTimeOf(untilMs + 1);
    const omitsAged = this.#parts.store.trie.omitsAged && peer.phase !== "joining";
    const source = { store: this.#parts.store, packer, sinceTime, omitsAged, onRecord };
    return new OutgoingTransfer(want.transfer, want.ranges, source, monotonicMs);
  }

  /** Returns false if the credit is for chunks that were never sent. */
  #serve(peer: Peer, transfer: OutgoingTransfer, credit: Credit, nowMs: number): boolean {
    const chunks = transfer.credited(credit, peer.path, nowMs);
    if (chunks === "unasked") return false;
    const isSurplus = transfer.isNarrow && this.#isLinkTaken(peer, transfer);
    if (chunks === "outgrown" || isSurplus) {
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
