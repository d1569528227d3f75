/** The command of this checkout and that of the last release, each with the sidecar of the other. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { runCommand } from "../../support/processes/command-line.ts";
import { releaseBin, withoutCommit } from "../../support/processes/old-release.ts";
import { ProcessCluster, type SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { previousRelease } from "../../support/releases.ts";
import { eventually } from "../../support/until.ts";

const skip = withoutCommit(previousRelease.commit);
/** What probes and an upgrade need. */
const ofUpgrade = ["wait", "health", "stats", "drain", "get s-1"];

/** One node of each release, which differ in a setting, and two sessions of ada. */
async function mixedPair(t: TestContext) {
  const cluster = await ProcessCluster.sealed();
  t.after(() => cluster.close());
  const old = cluster.add("old", { SESSIONCAST_SESSIONS_IDLE_MS: "7h" });
  old.bin = releaseBin(previousRelease.commit);
  await old.start();
  const fresh = await cluster.add("fresh").start();
  const client = await fresh.client();
  for (const id of ["s-1", "s-2"]) await client.create(id, {}, { owner: "ada", ack: "all" });
  await cluster.converged(2);
  return { old, fresh };
}

function commandOf(bin: string, { socket }: SidecarProcess) {
  return async (line: string): Promise<{ code: number | null; text: string }> => {
    const words = [...line.split(" "), "--socket", socket];
    const { code, stdout, stderr } = await runCommand(words, {}, [], bin);
    return { code, text: `${stdout}${stderr}`.replace(/\s+/g, " ") };
  };
}

for (const asked of ["fresh", "old"]) {
  test(`the command of the other release works with the ${asked} sidecar, which asks its peer`, {
    skip,
  }, async (t) => {
    const { old, fresh } = await mixedPair(t);
    const [sidecar, other] = asked === "old" ? [old, fresh] : [fresh, old];
    const run = commandOf(other.bin, sidecar);
    for (const line of ofUpgrade) assert.equal((await run(line)).code, 0, line);
    const differs = new RegExp(`sessions\\.idleMs is .* on ${asked}, but .* on ${other.node}`);
    await eventually(async () => differs.test((await run("doctor")).text), "doctor asks the peer");
    assert.match((await run("destroy s-1")).text, /^destroyed \S+ $/);
    assert.match((await run("why s-1")).text, / was destroyed .* by an operator/);
    assert.match((await run("logout ada")).text, /^destroyed 1 session $/);
    await eventually(
      () => /operator_destroy .*operator_logout /s.test(sidecar.log),
      "both are logged",
    );
    const hasBoth = async () => {
      const { nodes, endings } = JSON.parse((await run("why --owner ada --json")).text);
      return nodes.length === 2 && endings.length === 2;
    };
    await eventually(hasBoth, "both nodes tell of the endings");
    assert.match((await run("preload")).text, new RegExp(`${asked} has no backing store`));
    assert.match((await run("get gone")).text, /no session/);
    assert.match((await run("config")).text, /sessions\.idleMs/);
    const ofAll = await run("logout --all --yes");
    assert.match(ofAll.text, / on 2 nodes /);
    assert.equal(ofAll.code, 0, ofAll.text);
  });
}
