import type { Stamp } from "../../session/stamp.ts";
import { isOfLaterVisit } from "../../session/write-stamps.ts";
import { limits } from "./limits.ts";

/**
 * The totals over the attributes of one version of a packed record. They do not change once all
 * attributes are added, so all views of that version can share them.
 */
export class Tally {
  count = 0;
  textBytes = 0;
  /** The removed attributes, with keep marks, and the bytes of their names. */
  removals = 0;
  removalBytes = 0;
  keepMarks = 0;
  keepMs = 0;
  newestTime: number;
  newestTag: number;
  hasLaterVisit: boolean;
  /** A bitmap of at least the lengths of all names. It rules out most absent names without a scan. */
  nameLengths = 0;
  /** The results of `StoredRecord.memoized`, by their function. */
  memos: Map<unknown, unknown> | undefined = undefined;

  /** `newest` and `hasLaterVisit` are those of the record's head. */
  constructor(newest: Stamp, hasLaterVisit: boolean) {
    this.newestTime = newest.time;
    this.newestTag = newest.tag;
    this.hasLaterVisit = hasLaterVisit;
  }

  /** Whether a scan of the record costs more than remembering its result. */
  get isWide(): boolean {
    return this.count > limits.wideRecordAttributes;
  }

  add(nameBytes: number, valueBytes: number, stamp: Stamp, keepMs: number, begun: Stamp): void {
    const { time, tag } = stamp;
    this.count += 1;
    this.textBytes += valueBytes > 0 ? nameBytes + valueBytes : nameBytes;
    this.nameLengths |= 1 << nameBytes;
    this.hasLaterVisit ||= isOfLaterVisit(stamp, begun);
    if (valueBytes < 0) {
      this.removals += 1;
      this.removalBytes += nameBytes;
    }
    if (keepMs > 0) {
      this.keepMarks += 1;
      this.keepMs = Math.max(this.keepMs, keepMs);
    } else if (time > this.newestTime || (time === this.newestTime && tag > this.newestTag)) {
      this.newestTime = time;
      this.newestTag = tag;
    }
  }
}
