/** Tests must refuse the build of other code, and must not ask for a build that would change nothing. */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, renameSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import { digestFile, digestOfSource } from "../../src/build/source-digest.ts";
import { faultOfBuild } from "../support/checkout.ts";

function builtCheckout(t: TestContext) {
  const checkout = mkdtempSync(join(tmpdir(), "sessioncast-checkout-"));
  t.after(() => rmSync(checkout, { recursive: true }));
  const at = (path: string) => join(checkout, path);
  const write = (path: string, text: string) => {
    mkdirSync(dirname(at(path)), { recursive: true });
    writeFileSync(at(path), text);
  };
  write("src/core/store.ts", "built");
  write(digestFile, digestOfSource(checkout));
  return { at, write, fault: () => faultOfBuild(checkout) };
}

test("a build is missing until its last step has run", (t) => {
  const { at, fault } = builtCheckout(t);
  rmSync(at(digestFile));
  assert.equal(fault(), "is missing");
});

test("a build is outdated once a module is edited, added, renamed or removed", (t) => {
  const changes: ((checkout: ReturnType<typeof builtCheckout>) => void)[] = [
    ({ write }) => write("src/core/store.ts", "edited"),
    ({ write }) => write("src/adapters/entry-2.mts", ""),
    ({ at }) => renameSync(at("src/core/store.ts"), at("src/core/records.ts")),
    ({ at }) => rmSync(at("src/core/store.ts")),
  ];
  for (const change of changes) {
    const checkout = builtCheckout(t);
    change(checkout);
    assert.equal(checkout.fault(), "is older than the source", String(change));
  }
});

test("a build stays current through edits of tests and pages, and newer times of files", (t) => {
  const { at, write, fault } = builtCheckout(t);
  for (const path of ["test/store.test.ts", "src/README.md", "src/core/.#store.ts"])
    write(path, "new");
  const tomorrow = new Date(Date.now() + 86_400_000);
  utimesSync(at("src/core/store.ts"), tomorrow, tomorrow);
  assert.equal(fault(), undefined);
});
