import type { Block } from "../../protocol/delta-codec.ts";
import type { SessionDelta } from "../../session/record.ts";
import type { Store } from "./store.ts";

/**
 * Calls `merge` for each delta of a peer's block. If each of them changes a record as it stands, the
 * journal gets the bytes that the writer has packed. Otherwise it gets single deltas. It must hold
 * none that was refused, and no difference, since a damaged base would cost all later saves.
 */
export function mergeBlock(
  store: Store,
  block: Block,
  merge: (delta: SessionDelta, index: number) => void,
): void {
  const { deltas } = block;
  const { journal } = store;
  let heldBack = 0;
  store.prefetch(deltas);
  if (journal !== undefined) {
    store.journal = (change) => {
      if (change === deltas[heldBack]) heldBack += 1;
      else journal(change);
    };
  }
  deltas.forEach(merge);
  if (journal === undefined) return;
  store.journal = journal;
  if (heldBack === deltas.length) journal(block);
  else for (const delta of deltas.slice(0, heldBack)) journal(delta);
}
