/** The header of a block, which is authenticated but not encrypted; see FORMAT.md. */
export interface BlockHead {
  /** The fingerprint of the cluster key from which the file's key was derived. */
  readonly key: number;
  readonly clusterTag: number;
  /** Whether this block ends a complete snapshot. */
  readonly isLast: boolean;
  /** The block's index among those sealed with the same salt, starting at 0. */
  readonly number: number;
  /** The length of the content in bytes. */
  readonly length: number;
  /** The cluster time at which the block was sealed, in milliseconds since 1970. */
  readonly wallMs: number;
  /** The host's clock at the same moment. */
  readonly machineMs: number;
  readonly salt: Uint8Array;
}

/** Why a header is unreadable: the bytes are not a header, or a later release wrote them. */
export type HeadFault = "none" | "newer";

/** Blocks are aligned to this size, so that a reader finds the next one after damage. */
export const blockStep = 512;
export const headBytes = 48;
export const tagBytes = 16;
export const saltBytes = 16;

const mark = Buffer.from("SCD");
/** A salt begins with this if its writer keeps aged tombstones. Earlier releases refuse new flags. */
export const saltMark = Buffer.from("aged");
const version = 1;
const lastFlag = 1;

/** Returns the size in the file of a block with `length` bytes of content, including padding. */
export function bytesOfBlock(length: number): number {
  return Math.ceil((headBytes + length + tagBytes) / blockStep) * blockStep;
}

export function writeHead(block: Buffer, head: BlockHead): void {
  mark.copy(block);
  block[3] = version;
  block.writeUInt32BE(head.key >>> 0, 4);
  block.writeUInt16BE(head.clusterTag, 8);
  block.writeUInt16BE(head.isLast ? lastFlag : 0, 10);
  block.writeUInt32BE(head.number, 12);
  block.writeUInt32BE(head.length, 16);
  block.writeUIntBE(head.wallMs, 20, 6);
  block.writeUIntBE(head.machineMs, 26, 6);
  block.set(head.salt, 32);
}

/** Parses a header from at least `headBytes` bytes. The salt shares the block's memory. */
export function readHead(block: Buffer): BlockHead | HeadFault {
  if (block.compare(mark, 0, 3, 0, 3) !== 0) return "none";
  const written = block[3] as number;
  if (written !== version) return written > version ? "newer" : "none";
  const flags = block.readUInt16BE(10);
  if (flags > lastFlag) return "none";
  return {
    key: block.readUInt32BE(4),
    clusterTag: block.readUInt16BE(8),
    isLast: flags === lastFlag,
    number: block.readUInt32BE(12),
    length: block.readUInt32BE(16),
    wallMs: block.readUIntBE(20, 6),
    machineMs: block.readUIntBE(26, 6),
    salt: block.subarray(32, headBytes),
  };
}
