import { strict as assert } from "node:assert";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ownCheckout } from "../pods/pod-image.ts";

const page = readFileSync(join(ownCheckout, "config/manual/kubernetes.md"), "utf8");

/** Returns the code block of the manual's page that contains these words. */
export function blockWith(words: string): string {
  const blocks = [...page.matchAll(/^```\w+\n(.*?)^```/gms)].map(([, code = ""]) => code);
  const [found, ...others] = blocks.filter((code) => code.includes(words));
  assert(found !== undefined && others.length === 0, `not exactly one block has "${words}"`);
  return found;
}

/** Returns the code in the second cell of the table's row that begins with these words. */
export function cellBeside(words: string): string {
  const row = page.split("\n").find((line) => line.startsWith(`| ${words}`));
  return row?.split("|")[2]?.match(/`(.+)`/)?.[1] ?? assert.fail(`no row begins with "${words}"`);
}
