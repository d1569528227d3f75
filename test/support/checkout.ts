/** Finds the files of the repository, and those of its build. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { digestFile, digestOfSource } from "../../src/build/source-digest.ts";

export const ownCheckout = join(import.meta.dirname, "../..");

export const inCheckout = (path: string): string => join(ownCheckout, path);

/** Returns what keeps the build of a checkout from standing for its source, if anything does. */
export function faultOfBuild(checkout: string): string | undefined {
  const noted = join(checkout, digestFile);
  if (!existsSync(noted)) return "is missing";
  const isCurrent = readFileSync(noted, "utf8") === digestOfSource(checkout);
  return isCurrent ? undefined : "is older than the source";
}

let isBuildChecked = false;

/** A test that runs what is shipped calls this first, or it could pass on the code before an edit. */
export function requireBuild(): void {
  const fault = isBuildChecked ? undefined : faultOfBuild(ownCheckout);
  if (fault !== undefined) {
    throw new Error(
      `this needs the build in ${inCheckout("dist")}, which ${fault}. Run npm run build`,
    );
  }
  isBuildChecked = true;
}

/** Like `inCheckout`, for a file that the build writes, or that loads such files. */
export function inBuild(path: string): string {
  requireBuild();
  return inCheckout(path);
}
