/** Syncs open files by their descriptors, because Yarn's Plug'n'Play has handles without `sync`. */
import { fdatasync, fsync } from "node:fs";
import type { FileHandle } from "node:fs/promises";
import { promisify } from "node:util";

export function syncFile({ fd }: FileHandle): Promise<void> {
  return promisify(fsync)(fd);
}

/** Like `syncFile`, but it leaves out metadata that a read does not need. */
export function syncFileData({ fd }: FileHandle): Promise<void> {
  return promisify(fdatasync)(fd);
}
