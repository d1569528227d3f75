import { existsSync } from "node:fs";
import { portableRuntime } from "../../../src/cli/bundle/node-runtime.ts";
import { build } from "../redis-apps/app-builds.ts";

function isPortable(): boolean {
  try {
    return Boolean(portableRuntime(process.execPath));
  } catch {
    return false;
  }
}

/** Builds the Debian package of this checkout into a directory. */
export function buildDeb(directory: string): void {
  // A Node with shared libraries cannot be bundled.
  const node = existsSync("/usr/bin/node") && !isPortable() ? "/usr/bin/node" : process.execPath;
  const bundle = [process.execPath, "dist/src/cli/bundle/main.js", "--fast", "--format", "deb"];
  build([...bundle, "--node", node, "--out", directory]);
}
