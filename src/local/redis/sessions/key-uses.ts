/**
 * Notes the uses of keys that speak against a logout rule, so that `doctor` proposes none for them; see
 * key-survey.ts. Records do not show these uses, so only the client's own node knows of them. Nothing
 * here affects a write.
 */
import { lru } from "../../../base/lru.ts";
import { Ring } from "../../../base/ring.ts";
import { limits } from "../limits.ts";

/** `rewritten` is a write to a deleted key that the rule `pool` would drop, and no late save. */
export type KeyUse = "counted" | "locked" | "rewritten";

export class KeyUses {
  /** Each use has its own ring, so that a busy counter cannot displace a rare write. */
  readonly #keys = {
    counted: new Ring<string>(limits.redisKeyUsesMax),
    locked: new Ring<string>(limits.redisKeyUsesMax),
    rewritten: new Ring<string>(limits.redisKeyUsesMax),
  };
  readonly #missed = lru<string, true>(limits.redisMissedDeletionsMax);

  note(key: string, use: KeyUse): void {
    if (key.length <= limits.redisLibraryKeyCharsMax) this.#keys[use].add(key);
  }

  /** Records that a client was told that a deleted key is gone. */
  missed(key: string): void {
    if (key.length <= limits.redisLibraryKeyCharsMax) this.#missed.set(key, true);
  }

  /** Records a write that brings a deleted key back. */
  revived(key: string, isLateSave: boolean): void {
    if (!this.#missed.delete(key) && !isLateSave) this.note(key, "rewritten");
  }

  /** Returns what was noted since the last call. */
  take(): (readonly [key: string, use: KeyUse])[] {
    return Object.entries(this.#keys).flatMap(([use, keys]) =>
      [...new Set(keys.take())].map((key) => [key, use as KeyUse] as const),
    );
  }
}

/** The last few keys that one client has read or written. Every command adds one, so this does little. */
export class LastUses {
  readonly #keys: string[] = [];
  /** It has one bit for each place in `#keys`. */
  #reads = 0;
  #next = 0;

  get isEmpty(): boolean {
    return this.#keys.length === 0;
  }

  note(key: string, isRead: boolean): void {
    if (key.length > limits.redisLibraryKeyCharsMax) return;
    const bit = 1 << this.#next;
    this.#keys[this.#next] = key;
    this.#reads = isRead ? this.#reads | bit : this.#reads & ~bit;
    this.#next = (this.#next + 1) % limits.redisLastUsesMax;
  }

  /** Whether the client has read the key, and neither saved nor deleted it since. */
  isUnsaved(key: string): boolean {
    const { length } = this.#keys;
    for (let back = 1; back <= length; back++) {
      const at = (this.#next - back + length) % length;
      if (this.#keys[at] === key) return (this.#reads & (1 << at)) !== 0;
    }
    return false;
  }
}
