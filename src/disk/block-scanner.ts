import type { Written } from "../core/time/cluster-time.ts";
import { limits as protocolLimits } from "../protocol/limits.ts";
import {
  type BlockHead,
  blockStep,
  bytesOfBlock,
  headBytes,
  readHead,
  tagBytes,
} from "./block-head.ts";
import type { BlockOpener } from "./block-seal.ts";
import { limits } from "./limits.ts";

export interface ScannedBlock extends Written {
  /** Packed deltas, as in a datagram; see PROTOCOL.md. */
  readonly content: Uint8Array;
}

/** What a file holds that could not be read. All of it is zero for a sound file. */
export interface ScanFaults {
  /** Bytes that are no block, or that were changed since. */
  damagedBytes: number;
  /** Those of them that no sound block follows. */
  tornBytes: number;
  /** Bytes of a later release, of another cluster, and sealed with a key that is not held here. */
  newerBytes: number;
  foreignBytes: number;
  keylessBytes: number;
  /** The fingerprint of such a key. */
  missingKey: number;
}

/**
 * Finds the blocks in the bytes of a file, which come in pieces. Behind a damaged block it goes on
 * with the next one that opens, so damage costs only what it has hit.
 */
export class BlockScanner {
  readonly faults: ScanFaults = {
    damagedBytes: 0,
    tornBytes: 0,
    newerBytes: 0,
    foreignBytes: 0,
    keylessBytes: 0,
    missingKey: 0,
  };
  /** The fingerprints of the keys that were needed. */
  readonly keys = new Set<number>();
  readonly #opener: BlockOpener;
  #buffer = Buffer.allocUnsafe(2 * limits.diskBlockBytes);
  #start = 0;
  #end = 0;
  #isOver = false;
  #blocks = 0;
  #blocksInAll = 0;

  constructor(opener: BlockOpener) {
    this.#opener = opener;
  }

  /** Whether all blocks up to a last one were read, so that nothing is missing. */
  get isWhole(): boolean {
    return this.#blocksInAll > 0 && this.#blocks === this.#blocksInAll;
  }

  /** Copies the piece. No pieces: the file is over. */
  feed(piece?: Uint8Array): void {
    if (piece === undefined) {
      this.#isOver = true;
      return;
    }
    const left = this.#end - this.#start;
    if (this.#end + piece.length > this.#buffer.length) {
      const needed = left + piece.length;
      const target = needed > this.#buffer.length ? Buffer.allocUnsafe(needed * 2) : this.#buffer;
      this.#buffer.copy(target, 0, this.#start, this.#end);
      this.#buffer = target;
      this.#start = 0;
      this.#end = left;
    }
    this.#buffer.set(piece, this.#end);
    this.#end += piece.length;
  }

  /** The next block; undefined: there is none before more is fed. */
  next(): ScannedBlock | undefined {
    for (;;) {
      const left = this.#end - this.#start;
      if (left < blockStep && !this.#isOver) return undefined;
      if (left < headBytes) {
        this.#skip(left, "damagedBytes");
        return undefined;
      }
      const head = readHead(this.#buffer.subarray(this.#start, this.#end));
      if (typeof head === "string") {
        this.#skip(blockStep, head === "newer" ? "newerBytes" : "damagedBytes");
        continue;
      }
      if (head.length > protocolLimits.transferBlockBytesMax) {
        this.#skip(blockStep, "damagedBytes");
        continue;
      }
      if (left < bytesOfBlock(head.length) && !this.#isOver) return undefined;
      const found = this.#open(head);
      if (found !== undefined) return found;
    }
  }

  #open(head: BlockHead): ScannedBlock | undefined {
    const bytes = bytesOfBlock(head.length);
    const isOurs = this.#opener.isOurs(head);
    const isReadable = isOurs && this.#opener.holdsKey(head);
    if (!isReadable && head.isLast && head.number === 0 && head.length === 0) {
      // Whoever has written this snapshot had no sessions of its range.
      this.#blocks += 1;
      this.#blocksInAll = 1;
      this.#start = Math.min(this.#start + bytes, this.#end);
    } else if (!isOurs) this.#skip(bytes, "foreignBytes");
    else if (!isReadable) {
      this.faults.missingKey = head.key;
      this.#skip(bytes, "keylessBytes");
    } else {
      const block = this.#buffer.subarray(this.#start, this.#end);
      const isThere = block.length >= headBytes + head.length + tagBytes;
      const content = isThere ? this.#opener.open(head, block) : undefined;
      if (content !== undefined) {
        this.#blocks += 1;
        this.keys.add(head.key);
        this.faults.tornBytes = 0;
        if (head.isLast) this.#blocksInAll = head.number + 1;
        this.#start = Math.min(this.#start + bytes, this.#end);
        return { content, wallMs: head.wallMs, machineMs: head.machineMs };
      }
      this.#skip(blockStep, "damagedBytes");
    }
    return undefined;
  }

  #skip(bytes: number, as: Exclude<keyof ScanFaults, "missingKey" | "tornBytes">): void {
    const skipped = Math.min(bytes, this.#end - this.#start);
    this.faults[as] += skipped;
    if (as === "damagedBytes") this.faults.tornBytes += skipped;
    this.#start += skipped;
  }
}
