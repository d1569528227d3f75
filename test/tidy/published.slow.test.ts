/** The package as the compilers, loaders and bundlers of apps will find it. */
import { deepEqual, ok } from "node:assert/strict";
import { readFileSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { checkPackage, Package } from "@arethetypeswrong/core";
import { publint } from "publint";
import { inCheckout, requireBuild } from "../support/checkout.ts";
import { linksLead } from "./link-rules.ts";
import { packageIsComplete, parseManifest } from "./repository-rules.ts";
import { packedFiles, readText } from "./tree.ts";

requireBuild();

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

test("the package is small, and has each file that its modules name", options, () => {
  const bytes = files.reduce((sum, path) => sum + statSync(inCheckout(path)).size, 0);
  ok(files.length <= 1_200 && bytes <= 9e6, `${files.length} files, ${bytes} bytes`);
  const targets = Object.values(parseManifest(readText("package.json")).exports);
  const reached = new Set(
    targets
      .flatMap((each) => (typeof each === "string" ? each : Object.values(each)))
      .map((path) => join(path)),
  );
  for (const path of reached) {
    ok(files.includes(path), `add ${path} to "files" in package.json`);
    const named = readText(path).matchAll(/"(\.[\w./-]+\.js)"\)?;|^\/\/# sourceMappingURL=(.+)/gm);
    for (const [, module, map = ""] of named) reached.add(join(dirname(path), module ?? map));
  }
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
    data: readFileSync(inCheckout(name)),
  }));
  const { messages } = await publint({
    pkgDir: "package",
    pack: { files: contents },
    level: "warning",
  });
  deepEqual(messages, []);
});
