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

/** Returns a rounded size, such as `256 MiB` or `1.5 GiB`. */
export function formatSize(bytes: number): string {
  let scaled = bytes;
  let unit = "B";
  for (const larger of ["KiB", "MiB", "GiB", "TiB"]) {
    if (scaled < 1024) break;
    scaled /= 1024;
    unit = larger;
  }
  return `${Number(scaled.toFixed(1))} ${unit}`;
}

/** Returns the exact size, and a rounded one if it is large: `268435456 B (256 MiB)`. */
export function formatBytes(bytes: number): string {
  return bytes < 1024 ? `${bytes} B` : `${bytes} B (${formatSize(bytes)})`;
}

/** Returns whole MiB, for a limit that the reader sets or compares: `1.2 GiB` would be too coarse. */
export function formatMebibytes(bytes: number): string {
  return `${Math.floor(bytes / 1024 ** 2)} MiB`;
}
