/**
 * Parses a size such as `256MB` or `64 k`, or returns undefined. All units are powers of 1024, as
 * is usual for memory.
 */
export function parseSize(text: string): number | undefined {
  const [, amount, unit = ""] =
    /^(\d{1,15}(?:\.\d{1,9})?) ?([kmgt]?)(?:i?b|bytes)?(?:\/s)?$/i.exec(text) ?? [];
  if (amount === undefined) return undefined;
  return Math.round(Number(amount) * 1024 ** " kmgt".indexOf(unit.toLowerCase() || " "));
}
