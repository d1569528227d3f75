/** What apps get when they name this package: in each format, on an old Node, unbuilt. */
import { deepEqual, doesNotMatch, equal, match } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, test } from "node:test";
import { build } from "esbuild";
import { inCheckout, ownCheckout, requireBuild } from "../../support/checkout.ts";

/** Inside of a package its own name leads to what it exports, as in an app that installed it. */
requireBuild();

const manifest = JSON.parse(readFileSync(inCheckout("package.json"), "utf8")) as {
  readonly exports: Readonly<Record<string, string | { readonly default: string }>>;
};
/** All that is code: `sessioncast`, `sessioncast/express` and the others. */
const entryPoints = Object.entries(manifest.exports)
  .filter(([, target]) => typeof target === "object")
  .map(([name]) => `sessioncast${name.slice(1)}`);

function runNode(...words: readonly string[]) {
  const { status, stdout, stderr } = spawnSync(process.execPath, words, {
    cwd: ownCheckout,
    encoding: "utf8",
  });
  return { status, stdout, stderr };
}

describe("ESM and CommonJS apps", () => {
  test("a CommonJS-only loader, such as Jest's, can load the whole package", () => {
    const script = `for (const entry of ${JSON.stringify(entryPoints)}) require(entry)`;
    const { status, stderr } = runNode("--no-experimental-require-module", "-e", script);
    deepEqual({ status, stderr }, { status: 0, stderr: "" });
  });

  test("import and require give the same classes, so instanceof holds between them", () => {
    const script = `
      (async () => {
        for (const entry of ${JSON.stringify(entryPoints)}) {
          const [imported, required] = [await import(entry), require(entry)];
          const names = Object.keys(required);
          console.log(entry, names.length > 0 && names.every((n) => imported[n] === required[n]));
        }
      })();`;
    const { stdout } = runNode("-e", script);
    deepEqual(
      stdout.trim().split("\n"),
      entryPoints.map((entry) => `${entry} true`),
    );
  });
});

test("a bundled Express app runs without installed packages", async (context) => {
  const place = mkdtempSync(join(tmpdir(), "sessioncast-bundle-"));
  context.after(() => rmSync(place, { recursive: true }));
  const app = join(place, "app.cjs");
  const contents = `
    import session from "express-session";
    import { SessioncastStore } from "sessioncast/express";
    session({ store: new SessioncastStore(), secret: "x", resave: false, saveUninitialized: true });
    console.log(new SessioncastStore() instanceof session.Store);
    process.exit();`;
  await build({
    stdin: { contents, resolveDir: ownCheckout },
    bundle: true,
    platform: "node",
    format: "cjs",
    outfile: app,
  });
  const { stdout, stderr } = spawnSync(process.execPath, [app], { cwd: place, encoding: "utf8" });
  deepEqual({ stdout, stderr }, { stdout: "true\n", stderr: "" });
});

describe("an unsupported environment gets the reason and a remedy", () => {
  const node24 = `data:text/javascript,Object.defineProperty(process, "versions", {
    value: { ...process.versions, node: "24.16.0" },
  })`;
  const fact = "sessioncast needs Node 26 or later, and this is Node 24.16.0 (E_NODE_VERSION)";

  test("the command on an old Node", () => {
    const { status, stderr } = runNode("--import", node24, "bin/sessioncast.js", "stats");
    deepEqual({ status, stderr }, { status: 1, stderr: `${fact}\n` });
  });

  test("an app on an old Node", () => {
    for (const entry of [...entryPoints, "sessioncast/testing"]) {
      const { status, stderr } = runNode("--import", node24, "-e", `require("${entry}")`);
      equal(status, 1);
      equal(stderr.split("\n").filter((line) => line.includes(fact)).length, 1, stderr);
      doesNotMatch(stderr, /^ +at /m);
    }
  });

  for (const [where, disguise, remedy] of [
    ["Deno", 'process.versions.deno = "2.9.10"', "Node"],
    ["Windows", 'Object.defineProperty(process, "platform", { value: "win32" })', "WSL"],
  ]) {
    test(`the commands that start a sidecar, on ${where}`, () => {
      const before = ["--import", `data:text/javascript,${disguise}`, "bin/sessioncast.js"];
      const sentence = new RegExp(
        `^sessioncast: .* ${where}\\b.* ${remedy}\\b.*\\(E_PLATFORM\\)\\n$`,
      );
      // Without the check, the missing file would be the error.
      const missing = ["--config", "missing.json"];
      for (const words of [["start", ...missing], ["run", ...missing, "--", "app"], ["demo"]]) {
        const { status, stderr } = runNode(...before, ...words);
        match(stderr, sentence);
        doesNotMatch(stderr, /npx/);
        equal(status, 1);
      }
      equal(runNode(...before, "--version").status, 0);
    });
  }

  test("the command without its build, in a checkout and in an app", (context) => {
    const place = mkdtempSync(join(tmpdir(), "sessioncast-unbuilt-"));
    context.after(() => rmSync(place, { recursive: true }));
    cpSync(inCheckout("bin"), join(place, "bin"), { recursive: true });
    writeFileSync(join(place, "package.json"), '{ "type": "module" }');
    const program = join(place, "bin", "sessioncast.js");
    match(runNode(program).stderr, /^sessioncast: .*npm pack.* \(E_NOT_BUILT\)\n$/);
    writeFileSync(join(place, "tsconfig.json"), "{}");
    // The build of an earlier release has no programs.
    mkdirSync(join(place, "dist"));
    match(runNode(program).stderr, /^sessioncast: .*npm ci --include=dev \(E_NOT_BUILT\)\n$/);
  });
});
