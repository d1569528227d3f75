import { readFileSync } from "node:fs";

/** Whether this process runs in the image of config/Dockerfile. */
export function isInImage(): boolean {
  return process.env.SIDECAR_IN_IMAGE === "1";
}

/** Whether a volume or a single file is mounted at this path, which must have no links. */
export function isMountPoint(real: string): boolean {
  try {
    const mounts = readFileSync("/proc/self/mountinfo", "utf8").split("\n");
    return mounts.some((line) => line.split(" ")[4]?.replaceAll("\\040", " ") === real);
  } catch {
    return false;
  }
}
