import { readFileSync } from "node:fs";

/** Reads the version from package.json, which is three levels above dist/src/daemon. */
export function readVersion(): string {
  const file = new URL("../../../package.json", import.meta.url);
  const packageDescription: unknown = JSON.parse(readFileSync(file, "utf8"));
  if (
    typeof packageDescription === "object" &&
    packageDescription !== null &&
    "version" in packageDescription
  ) {
    return String(packageDescription.version);
  }
  return "unknown";
}
