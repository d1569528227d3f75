import { strict as assert } from "node:assert";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ownCheckout } from "../pods/pod-image.ts";

const read = (name: string) => readFileSync(join(ownCheckout, name), "utf8");
const page = ["kubernetes", "kubernetes-recipes", "kubernetes-operating"]
  .map((name) => read(`config/manual/${name}.md`))
  .join("\n");

/** Returns the code block of the manual's pages on Kubernetes that contains these words. */
export function blockWith(words: string): string {
  return onlyBlock(page, words);
}

/** Returns the code block of the changelog that contains these words. */
export function upgradeBlockWith(words: string): string {
  return onlyBlock(read("CHANGELOG.md"), words);
}

function onlyBlock(text: string, words: string): string {
  const blocks = [...text.matchAll(/^```\w+\n(.*?)^```/gms)].map(([, code = ""]) => code);
  const [found, ...others] = blocks.filter((code) => code.includes(words));
  assert(found !== undefined && others.length === 0, `not exactly one block has "${words}"`);
  return found;
}

/** Returns the code in the second cell of the table's row that begins with these words. */
export function cellBeside(words: string): string {
  const row = page.split("\n").find((line) => line.startsWith(`| ${words}`));
  return row?.split("|")[2]?.match(/`(.+)`/)?.[1] ?? assert.fail(`no row begins with "${words}"`);
}

/** Returns what the first group of this pattern matches on the pages. */
export function stated(pattern: RegExp): string {
  return pattern.exec(page)?.[1] ?? assert.fail(`no page matches ${pattern}`);
}
