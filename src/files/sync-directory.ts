import { closeSync, fsyncSync, openSync } from "node:fs";
import { openFile, syncFile } from "./file-handles.ts";

/** These errors mean that the directory is unreadable, or that its file system cannot sync it. */
const unsupported = new Set(["EACCES", "EPERM", "EINVAL", "ENOTSUP", "EISDIR", "EBADF"]);

/** Makes a new or renamed entry survive a power cut, which syncing the file alone does not. */
export function syncDirectory(path: string): void {
  let descriptor: number | undefined;
  try {
    descriptor = openSync(path, "r");
    fsyncSync(descriptor);
  } catch (error) {
    ignoreUnsupported(error);
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}

/** The same for a process that serves meanwhile. */
export async function syncDirectoryAsync(path: string): Promise<void> {
  try {
    await using directory = await openFile(path, "r");
    await syncFile(directory);
  } catch (error) {
    ignoreUnsupported(error);
  }
}

function ignoreUnsupported(error: unknown): void {
  if (!unsupported.has((error as NodeJS.ErrnoException).code ?? "")) throw error;
}
