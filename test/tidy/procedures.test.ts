/** Each shell block of the manual is run by a test, or its section says that it is not. */
import { strict as assert } from "node:assert";
import { readdirSync } from "node:fs";
import { sep } from "node:path";
import { test } from "node:test";
import { inCheckout } from "../support/checkout.ts";
import { type Section, sectionsOf } from "../support/procedures.ts";
import { sourceFiles } from "./tree.ts";

type Sections = readonly Pick<Section, "heading" | "text" | "shellBlocks">[];

const call = /\bprocedure\(\s*"([^"]+)",\s*"([^"]+)",\s*\[(\d+),/g;
const mark = /not\s+run\s+by\s+any\s+test/;

/** `tests` is the source of all tests. Most of them run only in `.ci/long`, so their calls are checked here. */
function faultsOf(pages: ReadonlyMap<string, Sections>, tests: string): string[] {
  const calls = Array.from(tests.matchAll(call), ([, page = "", heading, blocks]) => {
    const section = pages.get(page)?.find((each) => each.heading === heading);
    return { page, heading, section, blocks: Number(blocks) };
  });
  const outdated = calls
    .filter(({ section, blocks }) => section?.shellBlocks.length !== blocks)
    .map(
      ({ page, heading, blocks }) =>
        `${page}, ${heading}: a test expects this section with ${blocks} shell blocks`,
    );
  const unrun = [...pages].flatMap(([page, sections]) =>
    sections
      .filter(({ shellBlocks, text }) => shellBlocks.length > 0 && !mark.test(text))
      .filter((each) => !calls.some(({ section }) => section === each))
      .map(
        ({ heading }) =>
          `${page}, ${heading}: take it by procedure() in a test, or say that it is "not run by any test"`,
      ),
  );
  return [...outdated, ...unrun];
}

test("each shell block of the manual is run by a test, or marked", () => {
  const manual = readdirSync(inCheckout("config/manual"), {
    recursive: true,
    encoding: "utf8",
  })
    .filter((name) => name.endsWith(".md"))
    .map((name) => `config/manual/${name.replaceAll(sep, "/")}`);
  const paths = ["README.md", "config/examples/README.md", ...manual];
  const tests = sourceFiles().filter(({ path }) => /^test\/(?!tidy\/)/.test(path));
  const pages = new Map(paths.map((path) => [path, sectionsOf(path)]));
  assert.deepEqual(faultsOf(pages, tests.map(({ text }) => text).join("\n")), []);
});

test("a block without a test, a further block and a renamed section are noticed", () => {
  const faults = (tests: string, text = "", shellBlocks = ["ls\n"]) =>
    faultsOf(new Map([["a.md", [{ heading: "Start", text, shellBlocks }]]]), tests).join("\n");
  const runsIt = 'procedure(\n  "a.md",\n  "Start",\n  [1, 0],\n)';
  assert.match(faults(""), /^a.md, Start: take it/);
  assert.equal(faults(runsIt), "");
  assert.equal(faults("", "This is not run\nby any test."), "");
  assert.equal(faults("", "", []), "");
  assert.match(faults(runsIt, "", ["ls\n", "rm\n"]), /^a.md, Start: a test expects/);
  assert.match(
    faults(runsIt.replace("Start", "Begin")),
    /Begin: a test expects.*\n.*Start: take it/,
  );
});
