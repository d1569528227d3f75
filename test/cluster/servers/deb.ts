import { existsSync } from "node:fs";
import { runtimeFor } from "../../../src/cli/bundle/node-runtime.ts";
import { build } from "../redis-apps/app-builds.ts";

function isPortable(): boolean {
  try {
    return Boolean(runtimeFor(process.execPath, false));
  } catch {
    return false;
  }
}

/** Builds the Debian package of a built checkout into a directory. */
export function buildDeb(directory: string, checkout = "."): void {
  // A Node with shared libraries cannot be bundled.
  const node = existsSync("/usr/bin/node") && !isPortable() ? "/usr/bin/node" : process.execPath;
  const bundle = [process.execPath, "dist/src/cli/bundle/main.js", "--fast", "--format", "deb"];
  build(["env", "--chdir", checkout, ...bundle, "--node", node, "--out", directory]);
}
