/** Exponential back-off: returns the pause after so many tries in vain, of which 0 is the first. */
export function backOffMs(firstMs: number, tries: number, mostMs: number): number {
  return Math.min(firstMs * 2 ** tries, mostMs);
}
