/** The procedures of the manual, as tests take them from their pages. */
import { strict as assert } from "node:assert";
import { readFileSync } from "node:fs";
import { inCheckout } from "./checkout.ts";

/** The text under a heading, up to the next heading of any level. */
export interface Section {
  readonly heading: string;
  readonly text: string;
  readonly shellBlocks: readonly string[];
  /** The items of its numbered lists, each with its indented lines. */
  readonly steps: readonly string[];
}

/** `page` is a path from the root of the repository. */
export function sectionsOf(page: string): Section[] {
  const whole = readFileSync(inCheckout(`${page}`), "utf8");
  // A comment in a block of code looks like a heading.
  const parts = whole.matchAll(/^#+ (.*)\n((?:^ *```.*\n(?:.*\n)*? *```\n|^(?!#+ ).*\n)*)/gm);
  return Array.from(parts, ([, heading = "", text = ""]) => ({
    heading,
    text,
    shellBlocks: Array.from(
      text.matchAll(/^( *)```(?:sh|bash|console)\n(.*?)^ *```/gms),
      ([, indent = "", code = ""]) => code.replace(new RegExp(`^${indent}`, "gm"), ""),
    ),
    steps: text.match(/^\d+\. .*\n(?:\n* +\S.*\n)*/gm) ?? [],
  }));
}

/**
 * Returns a section whose procedure the calling test runs. `size` has the numbers of shell blocks and
 * steps that the test knows, so that it fails if the page gains one. Write the arguments as literals,
 * since `tidy/procedures.test.ts` reads them to find the procedures that no test runs.
 */
export function procedure(
  page: string,
  heading: string,
  size: readonly [shellBlocks: number, steps: number],
): Section {
  const section = sectionsOf(page).find((each) => each.heading === heading);
  assert(section, `${page} has the heading ${heading}`);
  const found = [section.shellBlocks.length, section.steps.length];
  assert.deepEqual(found, size, `the shell blocks and steps of ${page}, ${heading}`);
  return section;
}

/** Returns the code in a sentence that contains `part`, such as the command of a step. */
export function codeIn(text: string, part: string): string {
  const spans = Array.from(text.matchAll(/`([^`\n]+)`/g), ([, code = ""]) => code);
  return spans.find((code) => code.includes(part)) ?? assert.fail(`no code with ${part}: ${text}`);
}
