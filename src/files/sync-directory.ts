import { closeSync, fsyncSync, openSync } from "node:fs";

/** These errors mean that the directory is unreadable, or that its file system cannot sync it. */
const unsupported = new Set(["EACCES", "EPERM", "EINVAL", "ENOTSUP", "EISDIR", "EBADF"]);

/** Makes a new or renamed entry survive a power cut, which syncing the file alone does not. */
export function syncDirectory(path: string): void {
  let descriptor: number | undefined;
  try {
    descriptor = openSync(path, "r");
    fsyncSync(descriptor);
  } catch (error) {
    if (!unsupported.has((error as NodeJS.ErrnoException).code ?? "")) throw error;
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}
