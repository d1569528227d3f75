/** Greater than every slot. */
export const noSlot = Number.POSITIVE_INFINITY;

const rowsPerBlock = 256;

/**
 * Finds expired stubs without a full scan. Like a database's zone map, it keeps a lower bound of
 * the expiry slots in each block of rows.
 */
export class StubEnds {
  readonly #blocks: number[] = [];
  /** No stub expires before this slot. */
  earliest = noSlot;

  note(row: number, endSlot: number): void {
    const block = Math.floor(row / rowsPerBlock);
    while (this.#blocks.length <= block) this.#blocks.push(noSlot);
    this.#blocks[block] = Math.min(this.#blocks[block] as number, endSlot);
    this.earliest = Math.min(this.earliest, endSlot);
  }

  /** Visits each row that may expire by this slot. `visit` returns the row's new expiry slot. */
  visitDue(slot: number, visit: (row: number) => number): void {
    if (slot < this.earliest) return;
    const blocks = this.#blocks;
    this.earliest = noSlot;
    for (let block = 0; block < blocks.length; block++) {
      let end = blocks[block] as number;
      if (end <= slot) {
        end = noSlot;
        const first = block * rowsPerBlock;
        for (let row = first; row < first + rowsPerBlock; row++) end = Math.min(end, visit(row));
        blocks[block] = end;
      }
      this.earliest = Math.min(this.earliest, end);
    }
  }
}
