const collected = new FinalizationRegistry<() => void>((remove) => remove());

/** Listeners that are removed when their owners are garbage, so that an app may just drop a store. */
export class WeakListeners<Event> {
  readonly #listeners = new Set<WeakRef<(event: Event) => void>>();
  readonly #onEmpty: () => void;

  /** `onEmpty` is called when the last listener has been removed or collected. */
  constructor(onEmpty: () => void) {
    this.#onEmpty = onEmpty;
  }

  get isEmpty(): boolean {
    return this.#listeners.size === 0;
  }

  /** The owner must keep `listener` in a field. Returns a function that removes the listener. */
  add(listener: (event: Event) => void): () => void {
    const weak = new WeakRef(listener);
    const remove = () => {
      if (this.#listeners.delete(weak) && this.isEmpty) this.#onEmpty();
    };
    this.#listeners.add(weak);
    collected.register(listener, remove);
    return remove;
  }

  tell(event: Event): void {
    for (const weak of [...this.#listeners]) weak.deref()?.(event);
  }
}
