import { strict as assert } from "node:assert";
import { existsSync, readFileSync, truncateSync, unlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { type Client, connect } from "../../../src/client/connect.ts";
import { pipelined } from "../../bench/measure.ts";
import { withoutLongTests } from "../../support/long-tests.ts";
import { ProcessCluster, type SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { eventually } from "../../support/until.ts";

async function assertServes(node: SidecarProcess): Promise<void> {
  const client = await node.client();
  await client.set("session", { user: "ada" });
  assert.deepEqual((await client.get("session"))?.attributes, { user: "ada" });
}

test("a log at its size limit drops lines, and reports how many", async () => {
  const cluster = await ProcessCluster.open();
  try {
    const log = join(cluster.directory, "log");
    writeFileSync(log, "\n".repeat(4_096));
    const limited = 'ulimit -f 1 && exec "$@" 2>>"$0"';
    const node = await cluster.add("one", {}, ["sh", "-c", limited, log]).start();
    await assertServes(node);
    truncateSync(log);
    const isTold = () => /^\S+ warn log_lines_lost lines=\d+ code=EFBIG$/m.test(read(log));
    await eventually(isTold, "the log tells of lost lines");
    assert.equal(await node.kill(), 0, read(log));
  } finally {
    await cluster.close();
  }
});

const withoutFull = process.platform !== "linux" && "/dev/full is a thing of Linux";

test("the sidecar runs even if stdout and stderr are unwritable", {
  skip: withoutFull,
}, async () => {
  const cluster = await ProcessCluster.open();
  try {
    const full = ["sh", "-c", 'exec "$@" >/dev/full 2>&1', "sh"];
    const node = await cluster.add("one", {}, full).start();
    await assertServes(node);
    assert.equal(await node.kill(), 0);
  } finally {
    await cluster.close();
  }
});

test("apps find the sidecar again after its socket was removed", async () => {
  const cluster = await ProcessCluster.open();
  try {
    const node = await cluster.add("one").start();
    const early = await node.client();
    unlinkSync(node.socket);
    await eventually(() => existsSync(node.socket), "there is a socket again");
    const late = await connect({ socket: node.socket, timeoutMs: 60_000 });
    await late.create("session", { user: "ada" });
    assert.deepEqual((await early.get("session"))?.attributes, { user: "ada" });
    await late.close();
    assert.match(node.log, / warn socket_made_again socket=/);
    assert.equal(await node.kill(), 0, node.log);
    assert.equal(existsSync(node.socket), false);
  } finally {
    await cluster.close();
  }
});

test("the heap may be smaller than the sessions, which are stored off-heap", {
  skip: withoutLongTests,
}, async () => {
  const cluster = await ProcessCluster.open();
  try {
    const small = { NODE_OPTIONS: "--max-old-space-size=64" };
    const node = await cluster.add("one", small).start();
    const client = await node.client();
    const value = "v".repeat(1_000);
    await pipelined(100_000, 256, (index) => client.create(`session-${index}`, { value }));
    assert.deepEqual((await client.get("session-0"))?.attributes, { value });
    const { sessions } = await node.stats();
    assert.deepEqual([sessions.count, sessions.stubs], [100_000, 0]);
    assert.equal(await node.kill(), 0, node.log);
  } finally {
    await cluster.close();
  }
});

test("a sidecar with a low open-file limit serves as many clients as it can, and warns", async () => {
  const cluster = await ProcessCluster.open();
  const clients: Client[] = [];
  try {
    const few = ["sh", "-c", 'ulimit -n 128 && exec "$@"', "sh"];
    const node = await cluster.add("one", {}, few).start();
    const isWarned = async () =>
      (await node.stats()).warnings.some((text) => /128 files/.test(text));
    const opened = Array.from({ length: 100 }, () => connect({ socket: node.socket }));
    for (const { status, ...outcome } of await Promise.allSettled(opened)) {
      if (status === "fulfilled" && "value" in outcome) clients.push(outcome.value);
    }
    await eventually(isWarned, "stats warns");
    await assertServes(node);
    for (const client of clients.splice(0)) await client.close();
    await eventually(async () => !(await isWarned()), "the warning is over");
    const late = await connect({ socket: node.socket, timeoutMs: 60_000 });
    assert.equal(typeof (await late.stats()).pid, "number");
    await late.close();
  } finally {
    for (const client of clients) await client.close();
    await cluster.close();
  }
});

function read(path: string): string {
  return readFileSync(path, "utf8");
}
