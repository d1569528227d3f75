/** Reads from a Node binary which versions of the system's libraries it needs. */
import { readFileSync } from "node:fs";
import type { NodeRuntime } from "./node-runtime.ts";

/** The first GCC whose libstdc++ has GLIBCXX_3.4.21, GLIBCXX_3.4.22 and so on. */
const gccReleases = "5.2 6 7 7.2 8 9 9.2 9.3 11 12 13.1 13.2 14 15".split(" ");
const firstListed = 21;

/** Each `version` is the oldest release that will do, if the binary says so. */
export function librariesOf({ path, needsLibatomic }: NodeRuntime) {
  // The names of symbol versions stand in the binary's table of strings.
  const text = readFileSync(path, "latin1");
  const newest = (pattern: RegExp) =>
    [...text.matchAll(pattern)]
      .map(([, version = ""]) => version)
      .sort((left, right) => left.localeCompare(right, "en", { numeric: true }))
      .at(-1);
  const step = Number(newest(/\0GLIBCXX_3\.4\.(\d+)(?=\0)/g) ?? 0) - firstListed;
  const gcc = gccReleases[Math.min(Math.max(step, 0), gccReleases.length - 1)];
  return [
    { deb: "libc6", rpm: "glibc", version: newest(/\0GLIBC_(2\.\d+)(?=\0)/g) },
    { deb: "libgcc-s1", rpm: "libgcc", version: newest(/\0GCC_(\d+\.\d+)[.\d]*(?=\0)/g) },
    { deb: "libstdc++6", rpm: "libstdc++", version: gcc },
    ...(needsLibatomic ? [{ deb: "libatomic1", rpm: "libatomic", version: "4.8" }] : []),
  ];
}
