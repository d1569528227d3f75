/** The methods that file handles lack under Yarn's Plug'n'Play, which replaces them with its own. */
import { fdatasync, fsync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { promisify } from "node:util";

/** Returns a handle that `await using` can close. */
export async function openFile(path: string, flags: string, mode?: number): Promise<FileHandle> {
  const file = await open(path, flags, mode);
  return Object.assign(file, { [Symbol.asyncDispose]: () => file.close() });
}

export function syncFile({ fd }: FileHandle): Promise<void> {
  return promisify(fsync)(fd);
}

/** Like `syncFile`, but it leaves out metadata that a read does not need. */
export function syncFileData({ fd }: FileHandle): Promise<void> {
  return promisify(fdatasync)(fd);
}
