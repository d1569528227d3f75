import { readFileSync } from "node:fs";
import { join } from "node:path";
import { programRoot } from "../files/program-files.ts";

export function readVersion(): string {
  const file = join(programRoot, "package.json");
  const { version = "unknown" }: { version?: string } = JSON.parse(readFileSync(file, "utf8"));
  return version;
}
