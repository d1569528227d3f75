/**
 * Keeps the operations on each session in order. Single requests to the sidecar stay in order
 * anyway, but an operation such as a creation can take several. Such an operation is exclusive, and
 * others wait only while an exclusive one is in progress.
 */
export class Turns {
  readonly #last = new Map<string, Promise<void>>();

  /** Runs `work` at once, unless an exclusive operation, or one that is queued behind it, is in progress. */
  take<T>(id: string, isExclusive: boolean, work: () => Promise<T>): Promise<T> {
    const before = this.#last.get(id);
    if (before === undefined && !isExclusive) return work();
    const done = before === undefined ? work() : before.then(work);
    const last = done.then(ignore, ignore).then(() => {
      if (this.#last.get(id) === last) this.#last.delete(id);
    });
    this.#last.set(id, last);
    return done;
  }
}

/** The queue ignores results and errors, which go to each operation's caller. */
function ignore(): void {}
