/** What a sidecar without a key takes from the state folder of its user. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { chmodSync, chownSync, existsSync, mkdirSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { readKeyFile } from "../../../src/keys/key-file.ts";
import { runCommand } from "../../support/processes/command-line.ts";
import { freeUdpPort } from "../../support/processes/free-port.ts";
import { Machine, sessioncast } from "../../support/processes/machine.ts";
import { releaseBin, withoutCommit } from "../../support/processes/old-release.ts";
import { ProcessCluster } from "../../support/processes/sidecar-process.ts";
import { previousRelease } from "../../support/releases.ts";
import { eventually } from "../../support/until.ts";

const isRoot = process.getuid?.() === 0;

async function openCluster(t: TestContext): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.open();
  t.after(() => cluster.close());
  return cluster;
}

test("sidecars of one account share a key, and those of another stay apart", async (t) => {
  const cluster = await openCluster(t);
  const add = (node: string, home: string) =>
    cluster.add(node, { XDG_STATE_HOME: join(cluster.directory, home) });
  const [one, two, other] = [add("one", "ada"), add("two", "ada"), add("other", "eve")];
  await Promise.all([one.start(), two.start(), other.start()]);
  await (await one.client()).create("of-ada", {});
  await eventually(async () => (await two.stats()).sessions.count === 1, "two has it");
  const isRefusing = async () => ((await other.stats()).datagrams.rejected.wrong_cluster ?? 0) > 2;
  await eventually(isRefusing, "the other account hears them in vain");
  const { peers, sessions, warningCodes } = await other.stats();
  assert.deepEqual([peers, sessions.count, warningCodes.includes("no_key")], [[], 0, false]);
  const folder = join(cluster.directory, "ada/sessioncast");
  assert.deepEqual(readdirSync(folder), ["key"], "a sidecar with a socket has no disk");
  const modes = [folder, join(folder, "key")].map((path) => statSync(path).mode & 0o777);
  assert.deepEqual(modes, [0o700, 0o600]);
});

test("a bad key of the user stops the start, and is not replaced", async (t) => {
  const cluster = await openCluster(t);
  const node = await cluster.add("one", { XDG_STATE_HOME: cluster.directory }).start();
  await node.kill();
  const key = join(cluster.directory, "sessioncast/key");
  const { identity } = readKeyFile(key);
  chmodSync(key, 0o644);
  assert.equal(await node.failToStart(), 1);
  assert.match(node.log, /chmod 600 .*E_KEY_MODE/);
  chmodSync(key, 0o600);
  assert.deepEqual(readKeyFile(key).identity, identity);
});

test("root leaves the home of another user alone", {
  skip: !isRoot && "only root can give a directory away",
}, async (t) => {
  const cluster = await openCluster(t);
  const home = join(cluster.directory, "ada");
  mkdirSync(home);
  chownSync(home, 65_534, 65_534);
  const node = await cluster.add("one", { XDG_STATE_HOME: join(home, "state") }).start();
  assert.match(node.log, /warn key_temporary .*belongs to another user/);
  assert.deepEqual(readdirSync(home), []);
});

test("a backup takes the sessions of a plaintext node to the key of the user", async (t) => {
  const cluster = await openCluster(t);
  const settings = { SESSIONCAST_GOSSIP_INSECURE_PLAINTEXT: "true" };
  const plain = await cluster
    .add("plain", { ...settings, XDG_STATE_HOME: cluster.directory })
    .start();
  await (await plain.client()).create("kept", {});
  assert(!existsSync(join(cluster.directory, "sessioncast")));
  const backup = join(cluster.directory, "backup");
  assert.equal((await runCommand(["export", backup, "--socket", plain.socket])).code, 0);
  await plain.kill();
  const keyed = await cluster.add("keyed", { XDG_STATE_HOME: cluster.directory }).start();
  assert.equal((await runCommand(["import", backup, "--socket", keyed.socket])).code, 0);
  assert.notEqual(await (await keyed.client()).get("kept"), undefined);
});

/** Root's default socket is in /run, so root's sidecar gets the test's directory mounted there. */
const ownRun = isRoot
  ? ["unshare", "--mount", "sh", "-c", 'mount --bind "$HOME" /run && exec "$@"', "sh"]
  : [];

/** Runs `start` without a socket, and then `act` on its socket. Resolves with all output. */
async function withPlainStart(
  machine: Machine,
  act: string[],
  settings = {},
  program = sessioncast,
): Promise<string> {
  const env = { SESSIONCAST_GOSSIP_PORT: String(await freeUdpPort()), ...settings };
  const sidecar = machine.spawn("", [...ownRun, ...program, "start"], env);
  await sidecar.until(() => /\bready\b/.test(sidecar.output), "it is ready");
  const socket = join(machine.home, "sessioncast/sessioncast.sock");
  const said = await machine.ask("", ...act, "--socket", socket);
  await machine.signal(sidecar, "SIGINT");
  assert.equal(await sidecar.ended, 0, sidecar.output);
  return `${said}\n${sidecar.output}`;
}

const skip =
  isRoot &&
  spawnSync("unshare", ["--mount", "true"]).status !== 0 &&
  "this machine cannot make namespaces";
const [logIn, lookUp] = [
  ["set", "s", "user=ada"],
  ["get", "s"],
];

test("a start without settings keeps its sessions, for each cluster apart", { skip }, async (t) => {
  const machine = new Machine(t);
  assert.match(await withPlainStart(machine, logIn), /^0 .*kept in \S+\/disk-default\n/s);
  const ofOther = await withPlainStart(machine, lookUp, { SESSIONCAST_CLUSTER: "other" });
  assert.match(ofOther, /^1 /);
  assert.doesNotMatch(ofOther, /disk_unread/);
  assert.match(await withPlainStart(machine, lookUp), /^0 .*\bada\b/s);
});

test("the key and the disk of a start without settings survive a rollback and an upgrade", {
  skip: skip || withoutCommit(previousRelease.commit),
}, async (t) => {
  const machine = new Machine(t);
  await withPlainStart(machine, logIn);
  const older = [process.execPath, releaseBin(previousRelease.commit)];
  assert.match(await withPlainStart(machine, ["rotate", "s", "next"], {}, older), /^0 /);
  const listed = await withPlainStart(machine, ["list", "--full"]);
  assert.match(listed, /^next +in .*\n1 shown of 1 /m);
});

test("one setting, or a key of the operator, turns the default disk off", { skip }, async (t) => {
  const machine = new Machine(t);
  await withPlainStart(machine, logIn, { SESSIONCAST_SESSIONS_DEFAULT_DISK: "false" });
  const keyFile = join(machine.home, "sessioncast/key");
  await withPlainStart(machine, logIn, { SESSIONCAST_GOSSIP_KEY_FILE: keyFile });
  assert.deepEqual(readdirSync(join(machine.home, "sessioncast")), ["key"]);
});

test("without a usable state folder a start serves, and says what it lacks", {
  skip,
}, async (t) => {
  const machine = new Machine(t);
  machine.write("file", "");
  const unwritable = { XDG_STATE_HOME: join(machine.home, "file") };
  const said = await withPlainStart(machine, ["export", "backup"], unwritable);
  assert.match(said, /^1 .*no key that lasts.*warn key_temporary .*ENOTDIR/s);
  assert.doesNotMatch(said, /disk_(?!unused)|kept in \S+disk/);
  const examined = await withPlainStart(machine, ["doctor"], unwritable);
  assert.match(examined, /^1 .*1\. no sessions can be kept in .*ENOTDIR.*\(disk_unused\)/s);
  const long = { XDG_STATE_HOME: join(machine.home, "x".repeat(80)) };
  assert.match(await withPlainStart(machine, logIn, long), /^0 .*warn disk_unused .*too long/s);
});

test("a state folder that everybody may replace gets no disk, and fails no stop", {
  skip,
}, async (t) => {
  const machine = new Machine(t);
  const open = join(machine.home, "open");
  mkdirSync(open);
  chmodSync(open, 0o777);
  const said = await withPlainStart(machine, logIn, { XDG_STATE_HOME: open });
  assert.match(said, /^0 .*warn disk_unused .*everybody may replace/s);
  assert.doesNotMatch(said, /disk_failing/);
});

test("a start without settings waits only briefly for a second node that has gone", {
  skip,
}, async (t) => {
  const machine = new Machine(t);
  const port = { SESSIONCAST_GOSSIP_PORT: String(await freeUdpPort()) };
  const socket = join(machine.home, "b.sock");
  const second = machine.spawn(
    "",
    [...sessioncast, "start", "--node", "b", "--socket", socket],
    port,
  );
  await second.until(() => /\bready\b/.test(second.output), "it is ready");
  assert.match(await withPlainStart(machine, logIn, port), /^0 .*peer_up/s);
  await machine.signal(second, "SIGKILL");
  const said = await withPlainStart(machine, lookUp, port);
  assert.match(said, /^0 .*\bada\b/s);
  assert.doesNotMatch(said, /join_stalled/);
});
