import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { serveFake } from "../../support/client/local-server.ts";
import { runCommand } from "../../support/processes/command-line.ts";
import { freeUdpPort } from "../../support/processes/free-port.ts";
import { surveyWith } from "../../support/sample-reports.ts";
import { statsWith } from "../../support/sample-stats.ts";

function folder(t: TestContext): string {
  const path = mkdtempSync(join(tmpdir(), "sessioncast-doctor-"));
  t.after(() => rmSync(path, { recursive: true }));
  return path;
}

/** The path of a sidecar that shows this in `stats`. */
async function sidecarWith(t: TestContext, stats: Record<string, unknown>): Promise<string> {
  const { path, service } = await serveFake(t);
  service.stats = () => statsWith(stats);
  service.callParts.askPeerWarnings = async () => [{ node: "app-2", warnings: [], settings: {} }];
  return path;
}

test("a node without warnings is healthy: exit code 0", async (t) => {
  const peers = [{ node: "app-2", state: "up" }];
  const path = await sidecarWith(t, { peers, warnings: [], warningCodes: [] });
  const { code, stdout, stderr } = await runCommand(["doctor", "--socket", path]);
  assert.equal(stderr, "");
  assert.equal(stdout, "app-1 of cluster shop is ready; no problems found\nIt has 1 peer.\n");
  assert.equal(code, 0);
});

test("a node's warnings are printed with their codes: exit code 1", async (t) => {
  const warnings = ["no peer is heard: look at the network", "the log has lost\u001b[2J lines"];
  const path = await sidecarWith(t, { warnings, warningCodes: ["isolated", "log_lost"] });
  const { code, stdout } = await runCommand(["doctor", "--socket", path]);
  assert.equal(code, 1);
  assert.match(stdout, /is ready; 2 problems:\n1\. no peer is heard: .* \(isolated\)\n2\. /);
  assert(!stdout.includes("\u001b"), "foreign text moves no cursor");
  const parsed = JSON.parse((await runCommand(["doctor", "--json", "--socket", path])).stdout);
  assert.equal(parsed.state, "ready");
  assert.deepEqual(parsed.problems, [
    { code: "isolated", severity: "critical", text: warnings[0] },
    { code: "log_lost", severity: "warning", text: warnings[1] },
  ]);
});

test("doctor reports a configuration that would fail the running node's next start", async (t) => {
  const path = await sidecarWith(t, { warnings: [], warningCodes: [] });
  const wrong = { SESSIONCAST_GOSSIP_PORT: "x" };
  const named = await runCommand(["doctor", "--socket", path], wrong);
  const found = await runCommand(["doctor"], { ...wrong, SESSIONCAST_SOCKET: path });
  for (const { code, stdout } of [named, found]) {
    assert.equal(code, 1);
    assert.match(stdout, /^app-1 .*1 problem:\n1\. gossip\.port is "x" .*\(E_CONFIG_VALUE\)\n/s);
  }
});

test("without a sidecar, doctor reports every obstacle to a start and creates nothing", async (t) => {
  const directory = join(folder(t), "not", "there");
  const socket = ["--socket", join(directory, "a.sock")];
  const port = ["--port", String(await freeUdpPort())];
  const wrong = ["--key-file", join(directory, "key"), "--interface", "eth99"];
  const { code, stdout } = await runCommand(["doctor", ...socket, ...port, ...wrong]);
  assert.equal(code, 1);
  const codes = [...stdout.matchAll(/\((\w+)\)$/gm)].map(([, found]) => found);
  assert.deepEqual(codes, ["SESSIONCAST_UNAVAILABLE", "E_KEY_FILE", "E_INTERFACE"]);
  const { stdout: startable } = await runCommand(["doctor", ...socket, ...port]);
  assert.match(startable, /\n\nNothing prevents a sidecar from starting\./);
  assert(!existsSync(directory));
});

test("doctor reports a file that blocks the socket path, and leaves it alone", async (t) => {
  const file = join(folder(t), "a.sock");
  writeFileSync(file, "mine");
  const port = ["--port", String(await freeUdpPort())];
  const { stdout } = await runCommand(["doctor", "--socket", file, ...port]);
  assert.match(stdout, /exists and is not a socket\..*\(E_SOCKET_FILE\)/s);
  const other = ["--socket", `${file}.apps`, ...port];
  const ofRedis = await runCommand(["doctor", ...other], { SESSIONCAST_LOCAL_REDIS_SOCKET: file });
  assert.match(ofRedis.stdout, /or set\s+local\.redisSocket to another path \(E_SOCKET_FILE\)/);
  assert(existsSync(file));
});

test("if the systemd service is down, doctor points to its journal and does not check defaults", {
  skip:
    spawnSync("unshare", ["--mount", "test", "-d", "/etc/systemd"]).status !== 0 &&
    "this needs a mount namespace, and so root",
}, async (t) => {
  const install = `mount -t tmpfs none /run && mount -t tmpfs none /etc/systemd &&
    mkdir /etc/systemd/system && touch /etc/systemd/system/sessioncast.service && exec "$@"`;
  const onServer = async (...words: string[]) => {
    const prefix = ["unshare", "--mount", "sh", "-c", install, "sh"];
    const { stdout, stderr } = await runCommand(words, { TMPDIR: folder(t) }, prefix);
    return `${stdout}${stderr}`.replace(/\s+/g, " ");
  };
  const remedy = /journalctl --unit sessioncast .* systemctl start sessioncast/;
  assert.match(await onServer("stats"), remedy);
  const told = await onServer("doctor");
  assert.match(told, remedy);
  assert.doesNotMatch(told, /no_key|Nothing prevents/);
  const port = String(await freeUdpPort());
  assert.match(await onServer("doctor", "--port", port), /Checked with your gossip\.port/);
  assert.match(await onServer("stats", "--socket", "/run/other.sock"), /Run sessioncast start/);
});

test("doctor says so if the running node does not have the options that it is given", async (t) => {
  const { path, service } = await serveFake(t);
  service.stats = () => statsWith({});
  service.callParts.survey = () => surveyWith({ settings: { "gossip.port": 7, cluster: "shop" } });
  const { stdout } = await runCommand(["doctor", "--socket", path, "--port", "8"]);
  assert.match(stdout, /gossip\.port is 7 in the running sidecar, and 8 at the next start/);
  assert.doesNotMatch(stdout, /cluster is/);
});
