import { readFileSync } from "node:fs";

/** Reads the version from package.json, which is three levels above dist/src/daemon. */
export function readVersion(): string {
  const file = new URL("../../../package.json", import.meta.url);
  const { version = "unknown" }: { version?: string } = JSON.parse(readFileSync(file, "utf8"));
  return version;
}
