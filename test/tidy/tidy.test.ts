/** The house rules, held against the working tree. That each can fail: see planted.test.ts. */
import { deepEqual, fail } from "node:assert/strict";
import { test } from "node:test";
import { limits } from "../../src/protocol/limits.ts";
import { importCircles, importsAreAllowed } from "./import-rules.ts";
import { linksLead } from "./link-rules.ts";
import { pureFoldersStayPure } from "./purity-rules.ts";
import {
  changelogNamesVersion,
  deadLimits,
  dependenciesAreThree,
  lockNamesNoRegistry,
  noMachinePaths,
  parseManifest,
  scriptsNeedNoShell,
  topLevelIsAgreed,
} from "./repository-rules.ts";
import { report, type SourceRule, type Violation } from "./rule.ts";
import { assertionsTellNoState } from "./secret-rules.ts";
import { filesAreNamedAfterTheirContent, noBarrels, nothingLeftBehind } from "./shape-rules.ts";
import { readText, repositoryFiles, sourceFiles } from "./tree.ts";

const sourceRules: readonly (readonly [string, SourceRule])[] = [
  ["a folder imports only what the table allows", importsAreAllowed],
  ["pure folders await nothing and pull in no types of Node", pureFoldersStayPure],
  ["assertions tell no state", assertionsTellNoState],
  ["files are named after their content", filesAreNamedAfterTheirContent],
  ["no file only passes on the exports of others", noBarrels],
  ["nothing is left behind: exclusive tests, notes of unfinished work", nothingLeftBehind],
];

function none(violations: readonly Violation[]): void {
  if (violations.length > 0) fail(`violations:\n${report(violations)}`);
}

function pagesOf(files: readonly string[]) {
  return files
    .filter((path) => path.endsWith(".md"))
    .map((path) => ({ path, text: readText(path) }));
}

const sources = sourceFiles();

for (const [name, rule] of sourceRules) {
  test(name, () => none(sources.flatMap(({ path, text }) => rule(path, text))));
}

test("the source has no import cycle", () => {
  none(importCircles(sources.filter(({ path }) => path.startsWith("src/"))));
});

test("every limit is used somewhere", () => {
  none(deadLimits(Object.keys(limits), "src/protocol/limits.ts", sources));
});

test("no link between the pages is broken", () => {
  const files = repositoryFiles();
  none(linksLead(pagesOf(files), files));
});

test("the runtime dependencies are the agreed three", () => {
  none(dependenciesAreThree(readText("package.json")));
});

test("the package's scripts need no POSIX shell", () => {
  none(scriptsNeedNoShell(readText("package.json")));
});

test("the top level holds only what was agreed", () => {
  none(topLevelIsAgreed(repositoryFiles()));
});

test("the lockfiles name no registry and have a hash for each package", () => {
  const locks = repositoryFiles().filter((path) => path.endsWith("package-lock.json"));
  none(locks.flatMap((path) => lockNamesNoRegistry({ path, text: readText(path) })));
});

test("no file contains a machine-specific path", () => {
  const files = repositoryFiles().map((path) => ({ path, text: readText(path) }));
  none(files.flatMap(noMachinePaths));
});

test("the changelog has a heading for this version", () => {
  const { version } = parseManifest(readText("package.json"));
  none(changelogNamesVersion(readText("CHANGELOG.md"), version));
});

test("the checks ran on this product's source tree", () => {
  const expected = ["src/protocol/limits.ts", "test/tidy/tidy.test.ts"];
  const seen = sources.map(({ path }) => path).filter((path) => expected.includes(path));
  deepEqual(seen, expected, "an empty list of files would satisfy every rule");
});
