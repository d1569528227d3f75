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

  /** Removes and returns the oldest blocks, until they have this many bytes. */
  take(bytesMin: number): Uint8Array[] {
    if (this.#fullBytes < bytesMin && this.#packer.count > 0) this.#close();
    let [count, bytes] = [0, 0];
    while (bytes < bytesMin && count < this.#full.length) bytes += this.#full[count++]?.length ?? 0;
    this.#fullBytes -= bytes;
    return this.#full.splice(0, count);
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
