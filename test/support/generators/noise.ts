import { createHash } from "node:crypto";

/** Returns bytes that look random, and are the same for the same seed. */
export function noiseBytes(seed: number, length: number): Buffer {
  return createHash("shake128", { outputLength: length }).update(String(seed)).digest();
}
