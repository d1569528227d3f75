/**
 * Calls `make`, so that what it creates has this mode from the first moment. A chmod afterwards
 * would come too late, and the umask of this process must not matter.
 */
export function makeWithMode<T>(mode: number, make: () => T): T {
  const mask = process.umask(0o777 & ~mode);
  try {
    return make();
  } finally {
    process.umask(mask);
  }
}

/** Whether the user is trusted: the user of this process, or root, who can do anything anyway. */
export function isTrusted(userId: number): boolean {
  return userId === 0 || userId === (process.getuid?.() ?? userId);
}
