/** An app that has installed the package runs on Bun and Deno as on Node, which is the control. */
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { after, test } from "node:test";
import { inBuild, inCheckout } from "../../support/checkout.ts";
import { ProcessCluster } from "../../support/processes/sidecar-process.ts";

/** Within the checkout, so that the app finds the other packages. */
const home = mkdtempSync(inBuild("dist/runtimes-"));
after(() => rmSync(home, { recursive: true }));
for (const part of ["package.json", "dist/cjs", "dist/programs", "dist/src"]) {
  cpSync(inCheckout(part), join(home, "node_modules/sessioncast", part), { recursive: true });
}
cpSync(inCheckout("test/cluster/frameworks/runtimes"), home, { recursive: true });
writeFileSync(join(home, "package.json"), "{}");

const env = { PATH: process.env.PATH, HOME: home, DENO_NO_UPDATE_CHECK: "1", DO_NOT_TRACK: "1" };

for (const [name, program, ...words] of [
  ["Node", process.execPath],
  ["Bun", "bun", "--no-install"],
  [
    "Deno",
    "deno",
    "run",
    "--allow-env",
    "--allow-read",
    "--allow-write",
    "--allow-net",
    "--allow-sys",
  ],
] as const) {
  const skip = spawnSync(program, ["--version"]).status !== 0 && `${program} is not installed`;
  test(`the client and the stores work on ${name}`, { skip }, async (t) => {
    const cluster = await ProcessCluster.sealed();
    t.after(() => cluster.close());
    const [a, b] = await Promise.all([cluster.add("a").start(), cluster.add("b").start()]);
    await cluster.converged();
    const app = spawn(program, [...words, "app.mjs", a.socket, b.socket], { cwd: home, env });
    t.after(() => app.kill("SIGKILL"));
    const ended = Promise.all([text(app.stderr), once(app, "exit")]);
    const lines: string[] = [];
    for await (const line of createInterface(app.stdout)) {
      lines.push(line);
      if (line !== "restart") continue;
      await b.kill("SIGKILL");
      await b.start();
    }
    const [errors, [code]] = await ended;
    assert.deepEqual({ errors, code, lines }, { errors: "", code: 0, lines: ["restart", "done"] });
  });

  // The sidecar does not run on Deno.
  if (name === "Deno") continue;
  test(`a test sidecar on ${name} serves, stops, and lets the process end`, { skip }, async (t) => {
    const app = spawn(program, [...words, "test-sidecar.mjs"], { cwd: home, env });
    t.after(() => app.kill("SIGKILL"));
    // The sidecars inherit stderr, so it closes only when they have ended too.
    const [errors, [code]] = await Promise.all([text(app.stderr), once(app, "exit")]);
    assert.deepEqual({ errors, code }, { errors: "", code: 0 });
  });
}
