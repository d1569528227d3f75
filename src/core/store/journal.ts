import type { Block } from "../../protocol/delta-codec.ts";
import type { SessionDelta } from "../../session/record.ts";
import { measureBytes } from "./stored-record.ts";

/** The callee must copy the change, whose memory is reused. */
type Append = (change: SessionDelta | Block) => void;

/**
 * Passes the changes of a store on to the disk. A change is encoded once, by the stream of the node
 * that made it, and the journals of all nodes reuse that block.
 *
 * A block can be reused only if each of its deltas is exactly a change that was merged here. The
 * journal must hold no refused delta. It holds no difference either: disk/FORMAT.md promises that
 * blocks can be read in any order and that damage to one affects no other, whereas a lost base
 * would invalidate all later saves. Nor does the journal wait for the stream's rate limit. In these
 * cases it gets individual deltas.
 */
export class Journal {
  #append: Append | undefined;
  /** Tells the disk since when the last changes have waited, so that it writes them sooner. */
  backdate = (_sinceMs: number): void => {};
  /** Has the disk show at once that this expiry time has passed, so that no restart announces it. */
  announced = (_expiredMs: number): void => {};
  /** False until the network is open. Clients may write before that, but no tick flushes then. */
  hasStream = false;
  /** The writes of clients in this turn, in their order, and how many of them were appended. */
  #writes: SessionDelta[] = [];
  #appended = 0;
  /** The deltas of the peer's block being merged, and how many leading ones changed a record. */
  #arriving: readonly SessionDelta[] = [];
  #merged = 0;

  /** Starts journaling. Until then, changes cost nothing here. */
  attach(append: Append): void {
    this.#append = append;
  }

  /** Runs `merge` without journaling, for records that were read from the disk. */
  without<T>(merge: () => T): T {
    const append = this.#append;
    this.#append = undefined;
    const result = merge();
    this.#append = append;
    return result;
  }

  /** Journals a merged delta. `isWrite` marks a local write, which the stream will encode. */
  changed(delta: SessionDelta, isWrite: boolean): void {
    if (this.#append === undefined) return;
    if (isWrite && this.hasStream) this.#writes.push(delta);
    else if (delta === this.#arriving[this.#merged]) this.#merged += 1;
    else this.#append(delta);
  }

  /** Calls `merge` for each delta of a peer's block. */
  receive(block: Block, merge: (delta: SessionDelta, index: number) => void): void {
    const { deltas } = block;
    this.#arriving = deltas;
    this.#merged = 0;
    deltas.forEach(merge);
    this.#arriving = [];
    if (this.#merged === deltas.length) this.#append?.(block);
    else for (const delta of deltas.slice(0, this.#merged)) this.#append?.(delta);
  }

  /** Reuses a block of the stream, without differences, if it matches the pending writes. */
  sent(block: Block): void {
    const writes = this.#writes;
    const { deltas } = block;
    let from = this.#appended;
    while (from < writes.length && !isSame(deltas[0] as SessionDelta, writes[from])) from += 1;
    if (!deltas.every((delta, index) => isSame(delta, writes[from + index]))) return;
    this.#appendUpTo(from);
    this.#appended += deltas.length;
    this.#append?.(block);
  }

  /** Appends the writes that no block has covered. It must be called at the end of each turn. */
  flush(): void {
    if (this.#writes.length === 0) return;
    this.#appendUpTo(this.#writes.length);
    this.#writes = [];
    this.#appended = 0;
  }

  /** About the size of the writes that wait for `flush`. */
  get waitingBytes(): number {
    return this.#writes.slice(this.#appended).reduce((sum, write) => sum + measureBytes(write), 0);
  }

  #appendUpTo(end: number): void {
    while (this.#appended < end) this.#append?.(this.#writes[this.#appended++] as SessionDelta);
  }
}

/** Compares by identity, since the store and the stream pass a write's objects on uncopied. */
function isSame(sent: SessionDelta, write: SessionDelta | undefined): boolean {
  return (
    sent.id === write?.id &&
    sent.life === write.life &&
    sent.floor === write.floor &&
    sent.expiry === write.expiry &&
    sent.attributes.length === write.attributes.length &&
    sent.attributes.every((attribute, index) => attribute === write.attributes[index])
  );
}
