/**
 * Returns the variable that lets our program start from Node's compile cache, which saves up to a
 * quarter of a start's CPU time. A program with a prefix gets none, because a prefix may change its
 * user, limit its files or trace its system calls.
 */
export function compileCacheFor(prefix: readonly string[] = []): Record<string, string> {
  const directory = process.env.TEST_COMPILE_CACHE;
  return directory && prefix.length === 0 ? { NODE_COMPILE_CACHE: directory } : {};
}
