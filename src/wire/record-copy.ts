import type { Content } from "../protocol/delta-codec.ts";
import type { Stamp } from "../session/stamp.ts";
import { OutOfLine } from "./delta-layout.ts";
import type { DeltaReader } from "./delta-reader.ts";
import { DeltaWriter } from "./delta-writer.ts";
import { Gather } from "./gather.ts";

/**
 * Turns a delta with a life into a stored record without decoding it. Only the stamp of its life
 * depends on the block, and that becomes the record's base stamp. Large values move out of line.
 */
export class RecordCopy {
  readonly #writer = new DeltaWriter();
  readonly #content = new Gather(this.#writer.out);

  /** The reader must have read all attributes. */
  of(reader: DeltaReader, life: Stamp): Content {
    const { bytes, headAt, lifeEndAt, at: end } = reader;
    const content = this.#content;
    content.clear();
    this.#writer.begin(life);
    content.add(bytes, headAt, 2 + (bytes[headAt + 1] as number));
    this.#writer.stamp(life);
    let from = lifeEndAt;
    if (end - from > OutOfLine.bytesMin) {
      reader.rewind();
      for (let left = reader.count; left > 0; left--) {
        reader.next();
        if (reader.valueBytes < OutOfLine.bytesMin) continue;
        content.add(bytes, from, reader.valueAt - from);
        content.addFront(bytes, reader.valueAt, reader.valueBytes);
        from = reader.at;
      }
    }
    content.add(bytes, from, end - from);
    return content;
  }
}
