/**
 * Keeps large buffers for the next use. V8 starts a full garbage collection when enough of them were
 * allocated, so a new one for each batch of large replies would cause several a second.
 */
import { limits } from "./limits.ts";

/** The spare buffers by their length, which is a power of two. */
const spares = new Map<number, Buffer[]>();
let spareBytes = 0;

/** Returns at least so many bytes of memory, with any content. */
export function borrow(bytes: number): Buffer {
  if (!isPooled(bytes)) return Buffer.allocUnsafe(bytes);
  const length = 2 ** (32 - Math.clz32(bytes - 1));
  const spare = spares.get(length)?.pop();
  if (spare === undefined) return Buffer.allocUnsafeSlow(length);
  spareBytes -= length;
  return spare;
}

/** Takes back what `borrow` has returned. Nothing may refer to its memory any more. */
export function giveBack(buffer: Buffer): void {
  const { length } = buffer;
  if (!isPooled(length) || spareBytes + length > limits.pooledBytesMax) return;
  spareBytes += length;
  const ofLength = spares.get(length);
  if (ofLength === undefined) spares.set(length, [buffer]);
  else ofLength.push(buffer);
}

export function isPooled(bytes: number): boolean {
  return bytes >= limits.pooledBufferBytesMin && bytes <= limits.pooledBufferBytesMax;
}
