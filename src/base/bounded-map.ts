/** A map that forgets the entry which was set longest ago when it gets too many. */
export class BoundedMap<Key, Value> extends Map<Key, Value> {
  readonly #sizeMax: number;

  constructor(sizeMax: number) {
    super();
    this.#sizeMax = sizeMax;
  }

  override set(key: Key, value: Value): this {
    const isFull = !this.delete(key) && this.size >= this.#sizeMax;
    if (isFull) this.delete(this.keys().next().value as Key);
    return super.set(key, value);
  }
}
