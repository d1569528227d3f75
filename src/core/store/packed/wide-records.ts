import type { RecordReader } from "../../../protocol/delta-codec.ts";
import { limits } from "../limits.ts";
import type { Tally } from "../tally.ts";

interface Entry {
  readonly row: number;
  readonly tally: Tally;
  /** How often this version was searched for a name. */
  searches: number;
  directory: Int32Array | undefined;
}

/**
 * What scans have found out about the records with many attributes that were used last. Each command
 * on a large collection looks up the same few records, and would otherwise scan each several times.
 * A row has one slot, and a collision replaces what is there.
 */
export class WideRecords {
  readonly #slots = new Array<Entry | undefined>(limits.wideRecordsMax).fill(undefined);

  tallyOf(row: number): Tally | undefined {
    return this.#entryOf(row)?.tally;
  }

  /** `reader` is at the row's first attribute. A record that keeps changing gets no directory. */
  directoryOf(row: number, reader: RecordReader): Int32Array | undefined {
    const entry = this.#entryOf(row);
    if (entry === undefined || ++entry.searches <= limits.searchesBeforeDirectory) return undefined;
    entry.directory ??= reader.directory();
    return entry.directory;
  }

  /** Must be called whenever the row is written, and with undefined when it is freed. */
  set(row: number, tally: Tally | undefined): void {
    const slot = row % limits.wideRecordsMax;
    if (tally?.isWide) this.#slots[slot] = { row, tally, searches: 0, directory: undefined };
    else if (this.#slots[slot]?.row === row) this.#slots[slot] = undefined;
  }

  #entryOf(row: number): Entry | undefined {
    const entry = this.#slots[row % limits.wideRecordsMax];
    return entry?.row === row ? entry : undefined;
  }
}
