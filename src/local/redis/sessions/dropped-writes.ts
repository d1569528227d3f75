import { lru } from "../../../base/lru.ts";
import { limits } from "../limits.ts";
import type { RuleMatch } from "./logout-rules.ts";

/** What has dropped a write, and a pattern for its key that reveals no session id. */
interface Reason {
  readonly rule: RuleMatch["rule"] | "logout --all";
  readonly keys: string;
}

export interface DroppedWrite extends Reason {
  count: number;
  /** Those that look like a new login, and not like a slow request. The last one's key is secret. */
  readonly logins: { count: number; key: string };
}

/** Counts the writes that logout rules have dropped, because their clients were told OK. */
export class DroppedWrites {
  readonly #counters: { lateWrites: number };
  readonly #all = new Map<string, DroppedWrite>();
  /** Whether a client has looked for the key in vain since its last write was dropped. */
  readonly #wasMissed = lru<string, boolean>(limits.redisDroppedKeysMax);

  constructor(counters: { lateWrites: number }) {
    this.#counters = counters;
  }

  missed(key: string): void {
    if (this.#wasMissed.size > 0 && this.#wasMissed.has(key)) this.#wasMissed.set(key, true);
  }

  /**
   * A user who cannot log in writes long after the logout, or writes, finds nothing and writes
   * again. `sinceLogoutMs` is undefined if the write is known to be of the old session.
   */
  note({ rule, keys: given }: Reason, key: string, sinceLogoutMs: number | undefined): void {
    this.#counters.lateWrites += 1;
    // Clients choose the prefixes, so their length and number are limited.
    const shown = given.slice(-limits.redisDroppedPrefixBytesMax).replace(/[^ -~]/g, "?");
    const hasRoom = this.#all.size < limits.redisDroppedPrefixesMax;
    const keys = hasRoom || this.#all.has(`${rule}=${shown}`) ? shown : "other keys";
    const none = { rule, keys, count: 0, logins: { count: 0, key: "" } };
    const dropped = this.#all.getOrInsert(`${rule}=${keys}`, none);
    dropped.count += 1;
    if (sinceLogoutMs === undefined) return;
    if (sinceLogoutMs > limits.redisSlowRequestMsMax || this.#wasMissed.peek(key)) {
      dropped.logins.count += 1;
      dropped.logins.key = key;
    }
    if (key.length <= limits.redisLibraryKeyCharsMax) this.#wasMissed.set(key, false);
  }

  /** The entries are in the order of their first dropped write. */
  get all(): readonly Readonly<DroppedWrite>[] {
    return [...this.#all.values()];
  }
}
