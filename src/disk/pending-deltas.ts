import type { SessionDelta } from "../session/record.ts";
import { deltaCodec } from "../wire/delta-codec.ts";
import { limits } from "./limits.ts";

/** Holds the changes that are not on disk yet. It packs them at once, as records keep changing. */
export class PendingDeltas {
  readonly #packer = deltaCodec.packer();
  #full: Uint8Array[] = [];
  #fullBytes = 0;

  get bytes(): number {
    return this.#fullBytes + (this.#packer.count > 0 ? this.#packer.bytes : 0);
  }

  add(change: SessionDelta): void {
    this.#packer.add(change, Number.POSITIVE_INFINITY);
    if (this.#packer.bytes >= limits.diskBlockBytes) this.#close();
  }

  /** Removes and returns the oldest blocks. */
  take(countMax: number): Uint8Array[] {
    if (this.#full.length < countMax && this.#packer.count > 0) this.#close();
    const taken = this.#full.splice(0, countMax);
    for (const { length } of taken) this.#fullBytes -= length;
    return taken;
  }

  drop(): void {
    if (this.#packer.count > 0) this.#packer.show();
    this.#full = [];
    this.#fullBytes = 0;
  }

  #close(): void {
    const block = this.#packer.take();
    this.#full.push(block);
    this.#fullBytes += block.length;
  }
}
