import { leafCount } from "../core/store/digest/digest-trie.ts";
import type { Store } from "../core/store/store.ts";
import type { DeltaPacker } from "../protocol/delta-codec.ts";
import { wholeDelta } from "../session/record.ts";
import { limits } from "./limits.ts";

const everything = { level: 0, prefix: 0 };

/**
 * Copies the records of a store into blocks, one at each step: all, or those of one range. The
 * store may change between the steps. What changes behind the walk has to be written elsewhere, as
 * it is for a peer that joins.
 */
export function* walkState(
  store: Store,
  packer: DeltaPacker,
  range?: number,
): Generator<Uint8Array> {
  const leaves = leafCount / limits.diskRanges;
  const end = range === undefined ? leafCount : (range + 1) * leaves;
  for (let leaf = store.nextLeaf((range ?? 0) * leaves, end); leaf < end; ) {
    // Packed records may move or go while this waits, so those of a leaf are copied at once.
    const full: Uint8Array[] = [];
    for (const { state } of store.backing?.backlog.spilledOf(leaf) ?? []) {
      packer.add(wholeDelta(state), Number.POSITIVE_INFINITY);
      if (packer.bytes >= limits.diskBlockBytes) full.push(packer.take());
    }
    for (const record of store.records.inPlace(leaf, everything)) {
      packer.copy(record);
      if (packer.bytes >= limits.diskBlockBytes) full.push(packer.take());
    }
    yield* full;
    leaf = store.nextLeaf(leaf + 1, end);
  }
  if (packer.count > 0) yield packer.take();
}
