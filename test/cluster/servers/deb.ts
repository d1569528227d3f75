import { cpSync, existsSync } from "node:fs";
import { join } from "node:path";
import { runtimeFor } from "../../../src/cli/bundle/node-runtime.ts";
import { buildRelease } from "../../support/processes/old-release.ts";
import type { Release } from "../../support/releases.ts";
import { build, built } from "../redis-apps/app-builds.ts";

function isPortable(): boolean {
  try {
    return Boolean(runtimeFor(process.execPath, false));
  } catch {
    return false;
  }
}

/** Builds the Debian package of a built checkout into a directory. */
export function buildDeb(directory: string, checkout = ".", ...options: string[]): void {
  // A Node with shared libraries cannot be bundled.
  const node = existsSync("/usr/bin/node") && !isPortable() ? "/usr/bin/node" : process.execPath;
  const bundle = [process.execPath, "dist/src/cli/bundle/main.js", "--fast", "--format", "deb"];
  build(["env", "--chdir", checkout, ...bundle, "--node", node, "--out", directory, ...options]);
}

/** Returns a directory with a built release and its Debian package, for servers to mount. */
export function releaseWithDeb({ version, commit }: Release): string {
  const directory = join(built, version);
  if (existsSync(directory)) return directory;
  cpSync(buildRelease(commit), directory, { recursive: true });
  buildDeb(directory, directory);
  build(["ln", "-sfn", "/opt/checkout/node_modules", join(directory, "node_modules")]);
  return directory;
}
