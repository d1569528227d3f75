import { readFileSync } from "node:fs";
import { packageFile } from "./program-files.ts";

/** The first version that exports `Redis` by name. package.json takes any, since apps have their own. */
const oldest = "5.2.5";

/** Returns a fact and a remedy if the installed ioredis cannot serve this purpose. */
export function whyNoIoredis(purpose: string): [fact: string, remedy: string] | undefined {
  try {
    const { version } = JSON.parse(readFileSync(packageFile("ioredis/package.json"), "utf8"));
    if (oldest.localeCompare(version, "en", { numeric: true }) <= 0) return undefined;
    return [
      `${purpose} needs ioredis ${oldest} or later, but ${version} is installed`,
      "Run npm install ioredis@6, or install both packages outside the app",
    ];
  } catch {
    return [
      `${purpose} needs the package ioredis`,
      "Run npm install ioredis beside sessioncast (with --global, if sessioncast is global)",
    ];
  }
}
