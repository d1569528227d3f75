/** What needs no action fails no `doctor` and fires no alert, until it does harm. */
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { runCommand } from "../../support/processes/command-line.ts";
import { ProcessCluster } from "../../support/processes/sidecar-process.ts";
import { RedisClient } from "../../support/redis/redis-client.ts";
import { eventually } from "../../support/until.ts";

async function clusterOf(t: TestContext) {
  const cluster = await ProcessCluster.open();
  t.after(() => cluster.close());
  return cluster;
}

async function verdictOf({ socket }: { socket: string }, code: string) {
  const { stdout } = await runCommand(["doctor", "--json", "--socket", socket]);
  const found = JSON.parse(stdout) as { problems: { code: string }[]; remarks: string[] };
  if (found.problems.some((each) => each.code === code)) return "problem";
  return found.remarks.some((text) => text.includes(`(${code})`)) ? "remark" : "nothing";
}

async function severityOf({ socket }: { socket: string }, code: string) {
  const { stdout } = await runCommand(["metrics", "--socket", socket]);
  return new RegExp(`^sessioncast_warning{code="${code}",severity="(\\w+)"} 1`, "m").exec(
    stdout,
  )?.[1];
}

test("a logout rule is a remark while it does its job, and a warning once it blocks a login", async (t) => {
  const cluster = await clusterOf(t);
  const path = join(cluster.directory, "redis.sock");
  const rules = { SESSIONCAST_LOCAL_REDIS_LOGOUT_RULES: "never=login:*" };
  const [node, peer] = await Promise.all([
    cluster.add("one", { ...rules, SESSIONCAST_LOCAL_REDIS_SOCKET: path }).start(),
    cluster.add("two", rules).start(),
  ]);
  for (const each of [node, peer]) {
    await eventually(async () => {
      const { state, peers } = await each.stats();
      return state === "ready" && peers[0]?.state === "up";
    }, "the nodes meet");
  }
  const redis = await RedisClient.connect(path);
  t.after(() => redis.close());
  const code = "writes_dropped";
  const after = async (...lines: string[]) => {
    for (const line of lines) await redis.ask(...line.split(" "));
    // A peer that takes two seconds to answer is left out of the report.
    let ofPeer = "nothing";
    await eventually(async () => {
      ofPeer = await verdictOf(peer, code);
      return ofPeer !== "nothing";
    }, "the peer has heard of it");
    return Promise.all([verdictOf(node, code), ofPeer, severityOf(node, code)]);
  };
  const late = ["login:a", "login:b"].flatMap((key) => [
    `SET ${key} 1`,
    `DEL ${key}`,
    `SET ${key} 2`,
  ]);
  assert.deepEqual(await after(...late), ["remark", "remark", "remark"]);
  assert.doesNotMatch(node.log, /warn writes_dropped|LOGOUT_RULES/);
  assert.deepEqual(await after("GET login:a", "SET login:a 3"), ["problem", "problem", "warning"]);
  await eventually(() => /warn writes_dropped.*LOGOUT_RULES=''/.test(node.log), "the log warns");
});

const skip = process.platform !== "linux" && "only on Linux does the kernel count a socket's drops";

test("a small receive buffer is a remark until it overflows", { skip }, async (t) => {
  const cluster = await clusterOf(t);
  const node = await cluster
    .add("one", { SESSIONCAST_GOSSIP_RECEIVE_BUFFER_BYTES: String(2 ** 30) })
    .start();
  assert.equal(await severityOf(node, "receive_buffer_small"), "remark");
  const { stdout } = await runCommand(["stats", "--json", "--socket", node.socket]);
  const { pid, datagrams } = JSON.parse(stdout);
  const port = Number(datagrams.address.split(":")[1]);
  const sender = createSocket("udp4");
  t.after(() => sender.close());
  const datagram = Buffer.alloc(60_000);
  process.kill(pid, "SIGSTOP");
  for (let sent = 0; sent < 3 * datagrams.receiveBufferBytes; sent += datagram.length) {
    await new Promise((done) => sender.send(datagram, port, "127.0.0.1", done));
  }
  process.kill(pid, "SIGCONT");
  assert.equal(await severityOf(node, "receive_buffer_small"), "warning");
});
