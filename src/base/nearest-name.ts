/** Longer names are no typing errors; comparing them would cost time for nothing. */
const comparedCharactersMax = 128;

export function nearestName(name: string, known: readonly string[]): string {
  return nearest(known, (candidate) => nameDistance(name, candidate));
}

/** Returns the known name that this one probably misspells, if there is one. */
export function nearName(name: string, known: readonly string[]): string | undefined {
  const near = nearestName(name, known);
  return nameDistance(name, near) <= name.length / 2 ? near : undefined;
}

/** The edit distance between two names, ignoring case. */
export function nameDistance(left: string, right: string): number {
  const [a, b] = [left, right].map((name) => name.slice(0, comparedCharactersMax).toLowerCase());
  return editDistance(a ?? "", b ?? "");
}

/** Returns the known name with the least distance, or the first of several. */
export function nearest(known: readonly string[], distance: (candidate: string) => number): string {
  const distances = known.map((candidate) => distance(candidate));
  return known[distances.indexOf(Math.min(...distances))] ?? "";
}

/** Levenshtein's distance: insertions, deletions and substitutions that lead from one to other. */
function editDistance(from: string, to: string): number {
  let row = Array.from({ length: to.length + 1 }, (_, column) => column);
  for (const [index, character] of [...from].entries()) {
    const next = [index + 1];
    for (let column = 1; column <= to.length; column++) {
      const substituted = (row[column - 1] ?? 0) + (to[column - 1] === character ? 0 : 1);
      const removed = (row[column] ?? 0) + 1;
      const inserted = (next[column - 1] ?? 0) + 1;
      next.push(Math.min(substituted, removed, inserted));
    }
    row = next;
  }
  return row[to.length] ?? 0;
}
