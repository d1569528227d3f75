import type { Held } from "../../../core/commands/key-commands.ts";
import { attributeBytes } from "../../../core/store/stored-record.ts";
import { limits } from "../../../protocol/limits.ts";
import type { KeyService } from "../../service.ts";
import type { Change } from "../keyspace/record-layout.ts";
import type { Oversize } from "../resp/refusals.ts";
import { kindOfName, treatments } from "./kinds/record-kinds.ts";
import type { LogoutRules } from "./logout-rules.ts";

/** Decides how much memory a key may take. A session may take more than other keys, and keeps it longer. */
export class KeyLimits {
  readonly #keys: KeyService;
  readonly #rules: LogoutRules;

  constructor(keys: KeyService, rules: LogoutRules) {
    this.#keys = keys;
    this.#rules = rules;
  }

  /** Whether the pages of the key may be evicted as early as a cache. */
  mayBeCache(key: string): boolean {
    return treatments[kindOfName(key, this.#rules)].evicted !== "session";
  }

  mayBeLarge(key: string): boolean {
    return treatments[kindOfName(key, this.#rules)].mayBeLarge;
  }

  /** Checks the size of a string, or of one record of a collection. */
  oversizeOf(key: string, size: number): Oversize | undefined {
    if (size <= limits.smallRecordBytesMax) return undefined;
    const isSession = this.mayBeLarge(key);
    const limit = isSession ? this.#keys.sessionBytesMax() : limits.smallRecordBytesMax;
    return size > limit ? { key, isSession, size, limit } : undefined;
  }

  /**
   * Like `oversizeOf`, for a value that replaces the one in `holder`. A session that is above a lowered
   * limit may still shrink, since some logouts only remove the user from the session. It may also be
   * written unchanged, which is how some libraries renew it.
   */
  oversizeOfWrite(
    key: string,
    change: Change,
    holder: () => Held | undefined,
  ): Oversize | undefined {
    const oversize = this.oversizeOf(key, attributeBytes(change));
    const record = oversize?.isSession ? holder()?.record : undefined;
    const old = record?.attribute(change.name);
    if (record === undefined || old === undefined) return oversize;
    return attributeBytes(change) < attributeBytes(old) || record.holds([change])
      ? undefined
      : oversize;
  }
}
