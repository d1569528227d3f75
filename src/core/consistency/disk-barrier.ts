import { limits } from "../../protocol/limits.ts";
import type { Journal } from "../store/journal.ts";

interface Parts {
  readonly journal: Pick<Journal, "writeNow">;
  readonly writer: { readonly deletions: number };
}

/** One request to the disk, and the replies that wait for it. */
interface Write {
  isDone: boolean;
  giveUpMs: number;
  readonly waiters: ((nowMs: number) => void)[];
}

/**
 * Delays a reply that no peer has confirmed until the operating system has this node's deletions, so
 * that a crash of the process undoes no logout. Nothing waits for the sync. Saves do not wait at all:
 * a write for each would triple their CPU time, and add half even when many share one write.
 *
 * A slow disk is treated like a slow peer: a reply waits for `barrierMsMax` at most, and while a write
 * is overdue no reply waits at all.
 */
export class DiskBarrier {
  readonly #parts: Parts;
  /** Oldest first, which is the order in which the disk finishes them. */
  readonly #writes: Write[] = [];
  /** The number of deletions that the disk has been asked for. */
  #asked = 0;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Calls back at once or in a later tick. */
  wait(nowMs: number, done: (nowMs: number) => void): void {
    const write = this.#isOverdue(nowMs) ? undefined : this.#lastWrite(nowMs);
    if (write === undefined || write.isDone) done(nowMs);
    else write.waiters.push(done);
  }

  get dueMs(): number {
    const [oldest] = this.#writes;
    if (oldest?.isDone) return Number.NEGATIVE_INFINITY;
    const isAwaited = this.#writes.some(({ waiters }) => waiters.length > 0);
    return oldest !== undefined && isAwaited ? oldest.giveUpMs : Number.POSITIVE_INFINITY;
  }

  tick(nowMs: number): void {
    if (this.#writes.length === 0) return;
    const over: Write[] = [];
    while (this.#writes[0]?.isDone) over.push(this.#writes.shift() as Write);
    if (this.#isOverdue(nowMs)) over.push(...this.#writes);
    for (const done of over.flatMap(({ waiters }) => waiters.splice(0))) done(nowMs);
  }

  /** Restarts the timeouts after a pause of this node, which is not the fault of its disk. */
  resumed(nowMs: number): void {
    for (const write of this.#writes) {
      if (write.waiters.length > 0) write.giveUpMs = nowMs + limits.barrierMsMax;
    }
  }

  #isOverdue(nowMs: number): boolean {
    const [oldest] = this.#writes;
    return oldest !== undefined && !oldest.isDone && nowMs >= oldest.giveUpMs;
  }

  /** Returns the write that has all deletions so far, or undefined if the disk has them already. */
  #lastWrite(nowMs: number): Write | undefined {
    const { journal, writer } = this.#parts;
    if (writer.deletions > this.#asked) {
      this.#asked = writer.deletions;
      const write: Write = { isDone: false, giveUpMs: nowMs + limits.barrierMsMax, waiters: [] };
      journal.writeNow(() => {
        write.isDone = true;
      });
      if (!write.isDone) this.#writes.push(write);
    }
    return this.#writes.at(-1);
  }
}
