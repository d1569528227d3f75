import { KeyCost, type KeyType, redisLimits } from "../local/redis/key-facts.ts";
import { limits } from "./limits.ts";

/** The cost of a key that an import writes in one transaction, which has a limit of its own. */
export class ImportCost extends KeyCost {
  readonly #keyBytes: number;
  /** The size of the items when they are sent as command arguments. */
  #sentBytes = 0;

  constructor(database: number, key: string, kind: KeyType) {
    super(database, key, kind);
    this.#keyBytes = key.length;
  }

  override add(item: string, valueBytes: number): this {
    this.#sentBytes += wordBytes(item.length) + (this.kind === "set" ? 0 : wordBytes(valueBytes));
    return super.add(item, valueBytes);
  }

  override isTooLarge(isSession: boolean): boolean {
    if (super.isTooLarge(isSession)) return true;
    if (this.kind === "list") return false;
    // One command may delete a key of another type, and one sets the TTL.
    const commands = Math.ceil(this.items / limits.migrationItemsPerCommandMax) + 2;
    const commandBytes =
      redisLimits.redisQueuedCommandBytes + limits.commandFrameBytes + wordBytes(this.#keyBytes);
    return this.#sentBytes + commands * commandBytes > redisLimits.redisQueueBytesMax;
  }
}

/** The size of a command's argument with its framing. */
export function wordBytes(length: number): number {
  return `$${length}\r\n\r\n`.length + length;
}
