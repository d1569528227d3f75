import { leafCount } from "../core/store/digest/digest-trie.ts";
import type { Store } from "../core/store/store.ts";
import { wholeDelta } from "../session/record.ts";
import { deltaCodec } from "../wire/delta-codec.ts";
import { limits } from "./limits.ts";

const everything = { level: 0, prefix: 0 };

/**
 * Yields the records of a store, or of one range, as blocks. The store may change between blocks.
 * The caller must save changes to records that were already visited, as for a joining peer.
 */
export function* walkState(store: Store, range?: number): Generator<Uint8Array> {
  const packer = deltaCodec.packer();
  const leaves = leafCount / limits.diskRanges;
  const end = range === undefined ? leafCount : (range + 1) * leaves;
  for (let leaf = store.nextLeaf((range ?? 0) * leaves, end); leaf < end;) {
    // Packed records may move or be freed during a `yield`, so a whole leaf is copied at once.
    const full: Uint8Array[] = [];
    for (const { state } of store.backing.backlog.spilledOf(leaf)) {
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
