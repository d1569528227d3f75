import { strict as assert } from "node:assert";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { ProcessCluster, type SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { eventually } from "../../support/until.ts";

/**
 * The library that tells a process another time. The program faketime knows where it is; under that
 * program itself a sidecar would be a child which signals do not reach.
 */
const { stdout } = spawnSync("faketime", ["-f", "+0", "printenv", "LD_PRELOAD"]);
const library = stdout?.toString().trim() ?? "";
const skip = library ? false : "the program faketime is not there: apt-get install faketime";
/** Timers run on the monotonic clock, which nobody can set. */
const environment = {
  LD_PRELOAD: library,
  FAKETIME_DONT_FAKE_MONOTONIC: "1",
  DONT_FAKE_MONOTONIC: "1",
};
const sessionCount = 500;

/** Two nodes with right clocks and sessions. */
async function rightNodes(t: TestContext) {
  const cluster = await ProcessCluster.open();
  t.after(() => cluster.close());
  const [one, two] = [cluster.add("one"), cluster.add("two")];
  await Promise.all([one.start(), two.start()]);
  const client = await one.client();
  const ids = Array.from({ length: sessionCount }, (_, number) => `session-${number}`);
  await Promise.all(ids.map((id) => client.create(id, { text: "x".repeat(50) }, { ack: "all" })));
  await cluster.converged(sessionCount);
  return { cluster, one, two };
}

async function has(node: SidecarProcess, id: string): Promise<boolean> {
  return (await (await node.client()).get(id)) !== undefined;
}

/** The node tells of its own clock, and a peer of the node's. */
async function isNamed(node: SidecarProcess, peer: SidecarProcess): Promise<boolean> {
  const [own, others] = await Promise.all([node.stats(), peer.stats()]);
  const isOwn = own.warnings.some((text) => text.startsWith("this machine's clock is "));
  return isOwn && others.warnings.some((text) => text.startsWith(`the clock of ${node.node} is `));
}

test("hosts start with several wrong clocks at once", { skip }, async (t) => {
  const { cluster, one, two } = await rightNodes(t);
  const clocks = { hour: "+3600s", behind: "-3600s", seconds: "+8s", none: "@1970-01-02 00:00:00" };
  const wrong = Object.entries(clocks).map(([name, clock]) =>
    cluster.add(name, { ...environment, FAKETIME: clock }),
  );
  for (const node of wrong) {
    await node.start();
    assert.equal((await node.stats()).sessions.count, sessionCount, `${node.node} has them all`);
  }
  const writes = wrong.map(async (node) => (await node.client()).create(`of-${node.node}`, {}));
  await Promise.all(writes);
  await cluster.converged(sessionCount + wrong.length);
  for (const node of wrong) {
    const told = await (await node.client()).get(`of-${node.node}`);
    assert(told !== undefined, `${node.node} has what was written there`);
    await eventually(() => isNamed(node, one), `${node.node} is named`);
  }
  const { warnings } = await two.stats();
  assert(!warnings.some((text) => text.startsWith("this machine's clock")), "a right one is not");
});

test("a clock is set wrong while its node runs, and right again", { skip }, async (t) => {
  const { cluster, one } = await rightNodes(t);
  const file = join(cluster.directory, "clock");
  const setClock = (text: string) => writeFileSync(file, `${text}\n`);
  setClock("+0");
  const settings = { FAKETIME_TIMESTAMP_FILE: file, FAKETIME_CACHE_DURATION: "1" };
  const node = await cluster.add("three", { ...environment, ...settings }).start();
  for (const clock of ["+7200s", "-7200s"]) {
    setClock(clock);
    await eventually(() => isNamed(node, one), `${clock} is named`);
    assert(await has(node, "session-0"), "no session has ended");
    await (await node.client()).create(`at${clock}`, {});
    await eventually(() => has(one, `at${clock}`), "its writes are heard");
  }
  setClock("+0");
  await eventually(async () => !(await isNamed(node, one)), "it is over");
  await cluster.converged(sessionCount + 2);
});
