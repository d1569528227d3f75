import { chunkBytesOf } from "../../protocol/datagram-room.ts";
import type { DeltaPacker, RecordReader } from "../../protocol/delta-codec.ts";
import { type Chunk, type Credit, Tag, type TrieRange } from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { wholeDelta } from "../../session/record.ts";
import type { Path } from "../membership/path.ts";
import { isWithin, leavesOf, recordLevel } from "../store/digest/digest-trie.ts";
import type { Stub } from "../store/digest/stubs.ts";
import type { Store } from "../store/store.ts";
import { framed } from "./block-assembler.ts";
import { isNarrow } from "./incoming-transfer.ts";
import { limits } from "./limits.ts";
import { packStubs, stubsPerBlock } from "./stub-block.ts";

interface SentChunk {
  readonly chunk: Chunk;
  /** The largest datagram allowed when the chunk was cut. */
  readonly datagramBytes: number;
  sentMs: number;
  isResent: boolean;
}

/**
 * `unasked`: the credit is for unsent chunks. `outgrown`: a lost chunk now exceeds the path MTU, and
 * cannot be split because later chunks continue where it ends.
 */
export type Credited = readonly Chunk[] | "unasked" | "outgrown";

/**
 * The donor's side of a transfer: the records and stubs of some ranges as one byte stream,
 * generated while it is sent and cut into chunks. The receiver sets the pace: nothing is sent
 * beyond the window of its last credit, and a chunk is kept until a credit acknowledges it. So a
 * transfer costs the donor one window of memory and no timer.
 */
export class OutgoingTransfer {
  readonly id: number;
  lastCreditMs: number;
  isRead = false;
  isNarrow = false;
  readonly #blocks: Iterator<Uint8Array>;
  readonly #sent = new Map<number, SentChunk>();
  #rest: Uint8Array = new Uint8Array(0);
  #nextIndex = 0;
  #windowEnd = 0;
  #finished = false;
  #lastCredit: Credit | undefined;

  constructor(id: number, ranges: readonly TrieRange[], source: TransferSource, nowMs: number) {
    this.id = id;
    this.lastCreditMs = nowMs;
    this.#blocks = framedBlocks(ranges, source);
  }

  /** Whether the transfer fitted into its first window, and is kept only for resending. */
  get isShort(): boolean {
    return this.#finished && this.#nextIndex <= limits.transferCreditEveryChunks;
  }

  get isOneChunk(): boolean {
    return this.#finished && this.#nextIndex === 1;
  }

  /** Returns the lost chunks, and the new ones that the window now allows. */
  credited(credit: Credit, path: Path, nowMs: number): Credited {
    if (credit.next > this.#nextIndex) return "unasked";
    this.lastCreditMs = nowMs;
    this.isNarrow = isNarrow(credit.window);
    for (const index of this.#sent.keys()) if (index < credit.next) this.#sent.delete(index);
    this.#windowEnd = Math.max(this.#windowEnd, credit.next + credit.window);
    const chunks = this.#resend(credit, path, nowMs);
    if (chunks === undefined) return "outgrown";
    while (!this.#finished && this.#nextIndex < this.#windowEnd) {
      chunks.push(this.#cut(path.datagramBytes, nowMs));
    }
    return chunks;
  }

  /** Returns the chunks to resend, or undefined if one of them now exceeds the path MTU. */
  #resend(credit: Credit, path: Path, nowMs: number): Chunk[] | undefined {
    const chunks: Chunk[] = [];
    for (const index of this.#lost(credit)) {
      const sent = this.#sent.get(index);
      if (sent === undefined || nowMs - sent.sentMs < limits.transferLingerMs) continue;
      if (sent.datagramBytes > path.datagramBytes) return undefined;
      path.startProbing(nowMs, sent.datagramBytes);
      sent.sentMs = nowMs;
      sent.isResent = true;
      chunks.push(sent.chunk);
    }
    return chunks;
  }

  /**
   * Returns the chunks to resend. A repeated credit may only mean that this node is slow, and
   * resending a whole window would slow it further. So it gets one chunk, like TCP's tail loss probe,
   * and the next credit shows what is really missing.
   */
  #lost(credit: Credit): readonly number[] {
    const { next, missing } = credit;
    const last = this.#lastCredit;
    this.#lastCredit = credit;
    if (next !== last?.next) return missing;
    if (missing.length === 0) return [this.#nextIndex - 1];
    if (missing.length !== last.missing.length) return missing;
    return missing.filter((index, place) => place === 0 || !this.#sent.get(index)?.isResent);
  }

  #cut(datagramBytes: number, nowMs: number): Chunk {
    const bytesMax = chunkBytesOf(datagramBytes);
    const bytes = new Uint8Array(bytesMax);
    let filled = 0;
    while (filled < bytesMax) {
      if (this.#rest.length === 0) {
        const next = this.#blocks.next();
        if (next.done === true) {
          this.#finished = true;
          break;
        }
        this.#rest = next.value;
      }
      const piece = this.#rest.subarray(0, bytesMax - filled);
      bytes.set(piece, filled);
      filled += piece.length;
      this.#rest = this.#rest.subarray(piece.length);
    }
    const chunk: Chunk = {
      tag: Tag.chunk,
      transfer: this.id,
      index: this.#nextIndex,
      last: this.#finished,
      bytes: bytes.subarray(0, filled),
    };
    this.#sent.set(this.#nextIndex, { chunk, datagramBytes, sentMs: nowMs, isResent: false });
    this.#nextIndex += 1;
    return chunk;
  }
}

export interface TransferSource {
  readonly store: Store;
  readonly packer: DeltaPacker;
  /** Records without a stamp of this time or later are skipped. */
  readonly sinceTime?: number;
  /** Whether aged tombstones are skipped, unless a range names one. */
  readonly omitsAged?: boolean;
  onRecord(record: RecordReader): void;
}

/** Encodes the ranges, as blocks of whole records and of stubs. */
function* framedBlocks(
  ranges: readonly TrieRange[],
  source: TransferSource,
): Generator<Uint8Array> {
  const { store, packer } = source;
  let stubs: Stub[] = [];
  for (const range of ranges) {
    const { first, end } = leavesOf(range);
    for (let leaf = store.nextLeaf(first, end); leaf < end; leaf = store.nextLeaf(leaf + 1, end)) {
      // Packed records may move or vanish during a yield, so a whole leaf is copied first.
      const full: Uint8Array[] = [];
      for (const { idHash, state } of store.backing.backlog.spilledOf(leaf)) {
        if (isWithin(range, idHash)) packer.add(wholeDelta(state), Number.POSITIVE_INFINITY);
        if (packer.bytes >= protocolLimits.transferBlockBytes) full.push(records(packer));
      }
      for (const record of recordsOf(source, leaf, range)) {
        packer.copy(record);
        source.onRecord(record);
        if (packer.bytes >= protocolLimits.transferBlockBytes) full.push(records(packer));
      }
      yield* full;
      for (const stub of store.stubs.ofLeaf(leaf)) {
        if (!isWithin(range, stub.idHash)) continue;
        if (stubs.push(stub) < stubsPerBlock) continue;
        yield framed({ kind: "stubs", bytes: packStubs(stubs) });
        stubs = [];
      }
    }
  }
  if (packer.count > 0) yield records(packer);
  if (stubs.length > 0) yield framed({ kind: "stubs", bytes: packStubs(stubs) });
}

function recordsOf(source: TransferSource, leaf: number, range: TrieRange) {
  const omitsAged = source.omitsAged && range.level !== recordLevel;
  const all = source.store.records.inPlace(leaf, range, omitsAged);
  return source.sinceTime ? changedSince(source.sinceTime, all) : all;
}

function* changedSince(sinceTime: number, all: Iterable<RecordReader>): Generator<RecordReader> {
  for (const record of all) {
    for (let left = record.count; left > 0; left--) record.next();
    if (record.latestTime < sinceTime) continue;
    record.rewind();
    yield record;
  }
}

function records(packer: DeltaPacker): Uint8Array {
  return framed({ kind: "records", bytes: packer.show() });
}
