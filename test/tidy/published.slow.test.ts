/** The package as the compilers, loaders and bundlers of apps will find it. */
import { deepEqual } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { checkPackage, Package } from "@arethetypeswrong/core";
import { publint } from "publint";
import { linksLead } from "./link-rules.ts";
import { packageIsComplete, parseManifest } from "./repository-rules.ts";
import { packedFiles, readText, repositoryRoot } from "./tree.ts";

const packed = packedFiles();
const options = "reason" in packed ? { skip: packed.reason } : {};
const files = "reason" in packed ? [] : packed;

test("the published package has what it needs, the whole manual, and no tests", options, () => {
  deepEqual(packageIsComplete(files, parseManifest(readText("package.json"))), []);
  const pages = files
    .filter((path) => path.endsWith(".md"))
    .map((path) => ({ path, text: readText(path) }));
  deepEqual(linksLead(pages, files), []);
});

test("the types resolve under every TypeScript module setting", options, async () => {
  const { version } = parseManifest(readText("package.json"));
  const texts = files.map((path) => [`/node_modules/sessioncast/${path}`, readText(path)] as const);
  const found = await checkPackage(new Package(Object.fromEntries(texts), "sessioncast", version));
  deepEqual("problems" in found ? found.problems : found, []);
});

test("package.json describes the package's files correctly", options, async () => {
  const contents = files.map((name) => ({
    name: `package/${name}`,
    data: readFileSync(join(repositoryRoot, name)),
  }));
  const { messages } = await publint({
    pkgDir: "package",
    pack: { files: contents },
    level: "warning",
  });
  deepEqual(messages, []);
});
