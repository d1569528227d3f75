import { leavesBytesOf } from "../../protocol/datagram-room.ts";
import type { LeafDigest, RecordDigest, TrieRange } from "../../protocol/frames.ts";
import { limits } from "../../protocol/limits.ts";
import { leafLevel, recordLevel } from "../store/digest/digest-trie.ts";
import type { Store } from "../store/store.ts";

/** The bytes that a leaf takes in the frame, and each of its records. */
const leafBytes = 3;
const recordBytes = 10;

/** Lists the records and stubs of a leaf. Returns undefined if it has none, or too many to list. */
export function digestOfLeaf(store: Store, leaf: number): LeafDigest | undefined {
  const held = store.records.ofLeaf(leaf);
  const counted = store.trie.omitsAged ? held.filter(({ place }) => place !== "aged") : held;
  const known = [...counted, ...store.stubs.ofLeaf(leaf)];
  if (known.length === 0 || known.length > limits.leafRecordsMax) return undefined;
  const records: RecordDigest[] = known.map(({ idHash, fingerprint }) => ({
    key: idHash.high & 0xffff,
    high: fingerprint.high,
    low: fingerprint.low,
  }));
  return { leaf, records };
}

/** The ranges in which `theirs` has what `mine` lacks or has differently. */
export function rangesAhead(theirs: LeafDigest, mine: LeafDigest | undefined): TrieRange[] {
  const known = sumsOf(mine?.records ?? []);
  const ranges: TrieRange[] = [];
  const sums = sumsOf(theirs.records);
  for (const [key, sum] of sums) {
    const own = known.get(key);
    if (own?.high === sum.high && own.low === sum.low) continue;
    ranges.push({ level: recordLevel, prefix: theirs.leaf * 0x10000 + key });
  }
  // If most records differ, one range for the leaf takes less space in frames and queues.
  if (ranges.length * 2 <= sums.size) return ranges;
  return [{ level: leafLevel, prefix: theirs.leaf }];
}

/** Distributes leaves over frames that each fit a datagram of this size. */
export function framesOfLeaves(
  leaves: readonly LeafDigest[],
  datagramBytes: number,
): LeafDigest[][] {
  const frames: LeafDigest[][] = [];
  let left = 0;
  for (const leaf of leaves) {
    const bytes = leafBytes + recordBytes * leaf.records.length;
    if (bytes > left || frames.at(-1)?.length === limits.leavesPerFrameMax) {
      frames.push([]);
      left = leavesBytesOf(datagramBytes);
    }
    frames.at(-1)?.push(leaf);
    left -= bytes;
  }
  return frames;
}

/** The fingerprints by key. Records that share a key, which is rare, have the XOR of theirs. */
function sumsOf(records: readonly RecordDigest[]): Map<number, RecordDigest> {
  const sums = new Map<number, RecordDigest>();
  for (const record of records) {
    const other = sums.get(record.key);
    if (other === undefined) sums.set(record.key, record);
    else {
      const { key } = record;
      sums.set(key, { key, high: other.high ^ record.high, low: other.low ^ record.low });
    }
  }
  return sums;
}
