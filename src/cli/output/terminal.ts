/** Longer lines are hard to read, and shorter ones could not hold a command. */
const [columnsMin, columnsMax] = [30, 100];

/** Returns the width to wrap text at. A pipe has no width, but COLUMNS may give it one. */
export function terminalColumns(): number {
  const columns = process.stdout.columns || Number.parseInt(process.env.COLUMNS ?? "", 10);
  return columns > 0 ? Math.max(columnsMin, Math.min(columnsMax, columns)) : columnsMax;
}
