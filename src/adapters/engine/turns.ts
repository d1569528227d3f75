/**
 * Keeps the operations on each session in order. Single requests to the sidecar stay in order
 * anyway, but creating a session can take two. So an operation waits only while a creation is in
 * progress.
 */
export class Turns {
  readonly #last = new Map<string, Promise<void>>();

  /** Runs `work` at once, unless a creation or an operation queued behind one is in progress. */
  take<T>(id: string, isStart: boolean, work: () => Promise<T>): Promise<T> {
    const before = this.#last.get(id);
    if (before === undefined && !isStart) return work();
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
