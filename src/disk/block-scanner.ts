import { initialTimeMs, type Written } from "../core/time/cluster-time.ts";
import { limits as protocolLimits } from "../protocol/limits.ts";
import { latestTime } from "../session/record.ts";
import { stampTimeOf, stampWallMs } from "../session/stamp.ts";
import { deltaCodec } from "../wire/delta-codec.ts";
import {
  type BlockHead,
  blockStep,
  bytesOfBlock,
  headBytes,
  readHead,
  saltMark,
  tagBytes,
} from "./block-head.ts";
import type { BlockOpener } from "./block-seal.ts";
import { limits } from "./limits.ts";

export interface ScannedBlock extends Written {
  /** Packed deltas, as in a datagram; see PROTOCOL.md. */
  readonly content: Uint8Array;
  /** Whether a release before 0.7.0 wrote it, which forgets all logouts after the retention. */
  readonly isLegacy: boolean;
}

/** Counts the unreadable bytes of a file by cause. All fields are zero for an intact file. */
export class ScanFaults {
  /** Bytes that are not a block, or that fail authentication. */
  damagedBytes = 0;
  /** The damaged bytes after the last intact block, as a torn write leaves them. */
  tornBytes = 0;
  /** Bytes written by a later release, by another cluster, and with a key that this node lacks. */
  newerBytes = 0;
  foreignBytes = 0;
  keylessBytes = 0;
  /** The fingerprint of the last key that was found missing. */
  missingKey = 0;
}

/** Finds the blocks of a file that is read in chunks. It skips damage and continues after it. */
export class BlockScanner {
  readonly faults = new ScanFaults();
  /** The fingerprints of the keys that decrypted the blocks. */
  readonly keys = new Set<number>();
  readonly #opener: BlockOpener;
  #buffer = Buffer.allocUnsafe(2 * limits.diskBlockBytes);
  #start = 0;
  #end = 0;
  #isAtEnd = false;
  #blocks = 0;
  #blocksExpected = 0;

  constructor(opener: BlockOpener) {
    this.#opener = opener;
  }

  /** Whether the final block and all blocks before it were read. */
  get isWhole(): boolean {
    return this.#blocksExpected > 0 && this.#blocks === this.#blocksExpected;
  }

  /** Copies the next chunk of the file. Call it without an argument at the end of the file. */
  feed(chunk?: Uint8Array): void {
    if (chunk === undefined) {
      this.#isAtEnd = true;
      return;
    }
    const left = this.#end - this.#start;
    if (this.#end + chunk.length > this.#buffer.length) {
      const needed = left + chunk.length;
      const target = needed > this.#buffer.length ? Buffer.allocUnsafe(needed * 2) : this.#buffer;
      this.#buffer.copy(target, 0, this.#start, this.#end);
      this.#buffer = target;
      this.#start = 0;
      this.#end = left;
    }
    this.#buffer.set(chunk, this.#end);
    this.#end += chunk.length;
  }

  /** Returns the next block, or undefined if more input is needed. */
  next(): ScannedBlock | undefined {
    for (;;) {
      const left = this.#end - this.#start;
      if (left < blockStep && !this.#isAtEnd) return undefined;
      if (left < headBytes) {
        this.#skip(left, "damagedBytes");
        return undefined;
      }
      const head = readHead(this.#buffer.subarray(this.#start, this.#end));
      if (typeof head === "string" || head.length > protocolLimits.transferBlockBytesMax) {
        this.#skip(blockStep, head === "newer" ? "newerBytes" : "damagedBytes");
        continue;
      }
      if (left < bytesOfBlock(head.length) && !this.#isAtEnd) return undefined;
      const found = this.#open(head);
      if (found !== undefined) return found;
    }
  }

  #open(head: BlockHead): ScannedBlock | undefined {
    const bytes = bytesOfBlock(head.length);
    const isOurs = this.#opener.isOurs(head);
    const isReadable = isOurs && this.#opener.holdsKey(head);
    if (!isReadable && head.isLast && head.number === 0 && head.length === 0) {
      // This is an empty snapshot, so nothing is lost although it cannot be decrypted.
      this.#blocks += 1;
      this.#blocksExpected = 1;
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
        if (head.isLast) this.#blocksExpected = head.number + 1;
        this.#start = Math.min(this.#start + bytes, this.#end);
        const isLegacy = !saltMark.equals(head.salt.subarray(0, saltMark.length));
        return { content, isLegacy, wallMs: writtenMsOf(head, content), machineMs: head.machineMs };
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

/**
 * Release 0.4.0 may date a block beyond the last stamp, and a node that adopted that time could not
 * write. Such a block is dated by its host's clock, or by its latest write if that is later.
 */
function writtenMsOf({ wallMs, machineMs }: Written, content: Uint8Array): number {
  if (Number.isSafeInteger(stampTimeOf(wallMs))) return wallMs;
  return (deltaCodec.open(content) ?? []).reduce(
    (latestMs, delta) => Math.max(latestMs, stampWallMs(latestTime(delta))),
    initialTimeMs(machineMs),
  );
}
