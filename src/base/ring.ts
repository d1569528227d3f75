/** Keeps the latest items, in no order, for a reader that samples them from time to time. */
export class Ring<Item> {
  readonly #items: Item[] = [];
  readonly #countMax: number;
  #next = 0;

  constructor(countMax: number) {
    this.#countMax = countMax;
  }

  add(item: Item): void {
    this.#items[this.#next] = item;
    this.#next = (this.#next + 1) % this.#countMax;
  }

  /** Returns the items and empties the ring. */
  take(): Item[] {
    this.#next = 0;
    return this.#items.splice(0);
  }
}
