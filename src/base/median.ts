/** The two middle values, the lower first. They are equal for an odd count, and 0 for none. */
export function middlesOf(values: readonly number[]): [low: number, high: number] {
  const sorted = values.toSorted((one, other) => one - other);
  return [sorted[(sorted.length - 1) >> 1] ?? 0, sorted[sorted.length >> 1] ?? 0];
}

export function medianOf(values: readonly number[]): number {
  const [low, high] = middlesOf(values);
  return (low + high) / 2;
}
