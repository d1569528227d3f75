/**
 * The build notes a digest of its source, so that tests can refuse an outdated build. The times of
 * the files would not do, because Git changes them without changing the code.
 */
import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

export const digestFile = "dist/source-digest";

export function digestOfSource(checkout: string): string {
  const source = join(checkout, "src");
  const paths = readdirSync(source, { recursive: true, encoding: "utf8" });
  const digest = createHash("sha256");
  // The temporary files of editors have names such as ".#store.ts".
  for (const path of paths.filter((each) => /^[\w/-]+\.m?ts$/.test(each)).sort()) {
    digest.update(`${path}\0`).update(readFileSync(join(source, path)));
  }
  return digest.digest("hex");
}
