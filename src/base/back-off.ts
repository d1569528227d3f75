/** Exponential back-off: returns `firstMs` doubled once for each try, up to `mostMs`. */
export function backOffMs(firstMs: number, tries: number, mostMs = Number.MAX_VALUE): number {
  return Math.min(firstMs * 2 ** tries, mostMs);
}
