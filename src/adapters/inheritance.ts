import type { Baseline, Owner } from "./baseline.ts";
import { partOf } from "./parts.ts";

/** What a login has carried over from a session that had a user. None of it may reach another user. */
export class Inheritance {
  readonly #before: Baseline;
  readonly #owner: string;
  readonly #assigned = new Set<string>();

  /** `before`: the session as it was stored. */
  constructor(before: Baseline, owner: string) {
    this.#before = before.under(before.id);
    this.#owner = owner;
  }

  /** The app has given this value anew, though it may equal that of the former user. */
  assigned(name: string): void {
    this.#assigned.add(name);
  }

  /** Notices assignments to the keys that the object has now. */
  watch(data: object): void {
    for (const [name, first] of Object.entries(data)) {
      let value: unknown = first;
      const set = (given: unknown) => {
        value = given;
        this.assigned(name);
      };
      if (this.#before.parts.has(name))
        Object.defineProperty(data, name, { get: () => value, set });
    }
  }

  /** Returns the keys that must go if the session is this owner's now, or undefined if all may stay. */
  forfeited(data: object, owner: Owner | undefined): string[] | undefined {
    if (!owner || owner === this.#owner) return undefined;
    return Object.keys(data).filter((name) => {
      const part = partOf(name, Reflect.get(data, name));
      return !this.#assigned.has(name) && part !== undefined && this.#before.holds(name, part);
    });
  }
}
