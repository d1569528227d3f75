/** `doctor` compares the settings of the nodes, and `config` those of a sidecar and its next start. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { askSurvey, callSidecar } from "../../../src/cli/operator-requests.ts";
import type { ConfigurationKey } from "../../../src/configuration/configuration-schema.ts";
import { environmentName } from "../../../src/configuration/configuration-sources.ts";
import { newKeyFile } from "../../../src/keys/key-file-edit.ts";
import { runCommand } from "../../support/processes/command-line.ts";
import { freeUdpPort } from "../../support/processes/free-port.ts";
import { withoutHostWarnings } from "../../support/processes/host-warnings.ts";
import { ProcessCluster } from "../../support/processes/sidecar-process.ts";
import { eventually } from "../../support/until.ts";

type Settings = { readonly [Key in ConfigurationKey]?: string };

const key = newKeyFile().text;

async function clusterOf(t: TestContext) {
  const cluster = await ProcessCluster.open();
  t.after(() => cluster.close());
  return cluster;
}

function variablesOf(settings: Settings): Record<string, string> {
  const pairs = Object.entries({ "gossip.key": key, ...settings });
  return Object.fromEntries(
    pairs.map(([name, value]) => [environmentName(name as ConfigurationKey), value]),
  );
}

/** Repeats `doctor` until it has compared all nodes, since it leaves out a slow peer. */
async function examine({ socket }: { socket: string }, peers: number) {
  let found = { problems: [] as { code: string; text: string }[], remarks: [] as string[] };
  await eventually(async () => {
    const { code, stdout } = await runCommand(["doctor", "--json", "--socket", socket]);
    found = JSON.parse(stdout);
    assert.equal(code, found.problems.length > 0 ? 1 : 0);
    const remarks = found.remarks.join("\n");
    return remarks.includes(`It has ${peers} peer`) && !remarks.includes("were not compared");
  }, "doctor has the peers' settings");
  return found.problems.filter(({ code }) => withoutHostWarnings([code]).length > 0);
}

test("doctor names each setting that should be the same and is not, with nodes and values", async (t) => {
  const cluster = await clusterOf(t);
  const usual: Settings = {
    "local.redisLogoutRules": "never=a:*,off=a:b:*",
    "sessions.absoluteMs": "8h",
    "sessions.evictLast": "a:*,b:*",
  };
  const respelled: Settings = {
    "local.redisLogoutRules": "NEVER=a:* off=a:b:*",
    "sessions.absoluteMs": "480m",
    "sessions.evictLast": "b:*,a:*",
    "log.level": "warn",
  };
  const [one] = await Promise.all([
    cluster.add("one", variablesOf(usual)).start(),
    cluster.add("two", variablesOf(respelled)).start(),
  ]);
  assert.deepEqual(await examine(one, 1), []);

  const odd: Settings = {
    "local.redisConsistency": "local",
    "local.redisDatabases": "shared",
    "local.redisLogoutRules": "off=a:b:*,never=a:*",
    "gossip.mode": "unicast",
    "gossip.nodesExpected": "3",
    "gossip.nodesMin": "0",
    "gossip.ttl": "2",
    "sessions.bytesMax": "64MB",
    "sessions.countMax": "1000",
    "sessions.sessionBytesMax": "2MB",
    "sessions.idleMs": "1h",
    "sessions.absoluteMs": "0",
    "sessions.tombstoneRetentionMs": "1h",
    "sessions.tombstonesMax": "1000",
    "sessions.evictLast": "",
  };
  const reference = readFileSync("config/manual/reference/configuration.md", "utf8");
  const marked = Array.from(
    reference.matchAll(/^\| `(\S+)` .*\| should \|$/gm),
    ([, name]) => name,
  );
  assert.deepEqual(Object.keys(odd), marked);
  const place = {
    "gossip.peers": (await one.stats()).datagrams.address,
    "gossip.port": String(await freeUdpPort()),
  };
  const three = await cluster.add("three", variablesOf({ ...odd, ...place })).start();
  for (const node of [one, three]) {
    const names = async () =>
      (await examine(node, 2)).flatMap(({ text }) => /^(\w+\.\w+) is /.exec(text)?.[1] ?? []);
    // The node looks for its own warnings at intervals, and one of them is about a setting.
    await eventually(
      async () => (await node.stats()).warningCodes.includes("retention_differs"),
      "the node warns",
    );
    assert.deepEqual((await names()).sort(), marked.toSorted());
  }
  const texts = (await examine(one, 2)).map(({ code, text }) => `${code} ${text}`).join("\n");
  assert.match(
    texts,
    /^settings_differ sessions.absoluteMs is 28800000 \(8.*\) on one, two, but 0 on three: .* SESSIONCAST_SESSIONS_ABSOLUTE_MS/m,
  );
  assert.match(texts, /evictLast is a:\*,b:\* on one, two, but "" on three/);

  const { answers } = await callSidecar(one.socket, "peerWarnings", undefined);
  for (const { settings } of answers) assert.deepEqual(Object.keys(settings), marked);
});

test("config shows where the running sidecar differs, and no secret", async (t) => {
  const cluster = await clusterOf(t);
  const own = variablesOf({ "sessions.idleMs": "1h" });
  const node = await cluster.add("one", own).start();
  const told = await askSurvey(node.socket);
  assert.doesNotMatch(JSON.stringify(told), /[0-9a-f]{64}/);
  const same = {
    SESSIONCAST_NODE: node.node,
    SESSIONCAST_CLUSTER: cluster.name,
    SESSIONCAST_GOSSIP_PORT: String(cluster.port),
    SESSIONCAST_SOCKET: node.socket,
  };
  const config = async (settings: Settings, ...words: string[]) => {
    const ending = await runCommand(["config", ...words], { ...same, ...variablesOf(settings) });
    assert.equal(ending.code, 0);
    assert.doesNotMatch(ending.stdout + ending.stderr, /[0-9a-f]{64}/);
    return ending;
  };
  assert.match((await config({ "sessions.idleMs": "60m" })).stdout, /runs with these settings/);
  const next: Settings = { "sessions.idleMs": "2h", "gossip.key": "" };
  const { stdout, stderr } = await config(next, "--json");
  assert.match(stderr, /idleMs is 3600000 .* in the running sidecar, and 7200000 .* next start/);
  assert.deepEqual(
    Object.entries<object>(JSON.parse(stdout)).filter(([, entry]) => "running" in entry),
    [
      ["gossip.key", { value: "", origin: "environment", running: "***" }],
      ["sessions.idleMs", { value: 7_200_000, origin: "environment", running: 3_600_000 }],
    ],
  );
  node.signal("SIGSTOP");
  assert.match((await config(next)).stdout, /were not compared/);
  await node.kill("SIGKILL");
  assert.doesNotMatch((await config(next)).stdout, /sidecar/);
});
