import type { Now } from "../base/now.ts";
import type { Directory } from "./directory.ts";
import type { DiskLog } from "./disk-log.ts";
import { systemCodeOf } from "./restore.ts";

/** Performs the file operations that a `DiskLog` requests, one at a time. */
export class DiskKeeper {
  readonly #log: DiskLog;
  readonly #directory: Directory;
  readonly #now: () => Now;
  #running: Promise<void> | undefined;
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(log: DiskLog, directory: Directory, now: () => Now) {
    this.#log = log;
    this.#directory = directory;
    this.#now = now;
  }

  /** Call this whenever the log may have new work. */
  wake(): void {
    if (this.#running !== undefined) this.#log.notePending(this.#now().monotonicMs);
    if (!this.#isClosed) this.#running ??= this.#run();
  }

  /** Writes all pending changes, and closes the files. */
  async close(): Promise<void> {
    this.#log.hurry();
    this.wake();
    while (this.#running !== undefined) await this.#running;
    this.#isClosed = true;
    clearTimeout(this.#timer);
    await this.#directory.close();
  }

  async #run(): Promise<void> {
    clearTimeout(this.#timer);
    // Yield first, because the caller may be about to change the store.
    await undefined;
    for (;;) {
      const beganMs = performance.now();
      const work = this.#log.next(this.#now());
      const busyMs = performance.now() - beganMs;
      if (work === undefined) break;
      const code = await this.#directory.perform(work).then(() => undefined, systemCodeOf);
      this.#log.done(this.#now(), busyMs, code);
    }
    this.#running = undefined;
    const waitMs = this.#log.dueMs - this.#now().monotonicMs;
    if (waitMs === Number.POSITIVE_INFINITY) return;
    this.#timer = setTimeout(() => this.wake(), Math.max(1, waitMs)).unref();
  }
}
