/** Sidecars of projects on one machine. */
import assert from "node:assert/strict";
import { existsSync, readdirSync } from "node:fs";
import { constants } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { Machine, sessioncast } from "../../support/processes/machine.ts";
import { withoutTerminal } from "../../support/processes/terminal.ts";
import { eventually } from "../../support/until.ts";

const idle = ["--", process.execPath, "-e", "console.log('app'); setInterval(() => {}, 1e3)"];
const runGet = ["run", "--persist", "--", ...sessioncast, "get", "s"];

async function start(machine: Machine, project: string) {
  const sidecar = machine.spawn(project, [...sessioncast, "start", "--persist"]);
  await sidecar.until(() => /\bready\b/.test(sidecar.output), "it is ready");
  return sidecar;
}

/** Starts `run --persist`, and saves a session that is written to its disk only at a clean stop. */
async function runWithSession(machine: Machine) {
  const words = [...sessioncast, "run", "--persist", ...idle];
  const run = machine.spawn("shop", words, { SESSIONCAST_SESSIONS_FLUSH_MS: "1m" });
  await run.until(() => /^app$/m.test(run.output), "the app runs");
  assert.match(await machine.ask("shop", "set", "s", "user=ada"), /^0 /);
  return run;
}

test("--persist keeps sessions across a restart, and two projects apart", async (t) => {
  const machine = new Machine(t);
  const [shop] = await Promise.all([start(machine, "shop"), start(machine, "blog")]);
  const set = await machine.ask("shop/src", "set", "s", "user=ada");
  assert.match(set, /using the sidecar of \S+shop\n {2}for \S+blog, add --socket/);
  assert.doesNotMatch(await machine.ask("blog", "get", "s"), /^0 /);
  await shop.stop("SIGINT");
  const down = await machine.ask("shop", "get", "s");
  assert.match(down, /^1 .*no sidecar answers at \S+project.sock.*--persist/s);
  assert.match(await machine.ask("shop", ...runGet), /^0 .*\bada\b/s);
});

for (const signal of ["SIGUSR2", "SIGQUIT"] as const) {
  test(`the sidecar of run writes its disk when all processes get ${signal}`, async (t) => {
    const machine = new Machine(t);
    await machine.signal(await runWithSession(machine), signal);
    assert.match(await machine.ask("shop", ...runGet), /^0 .*\bada\b/s);
  });
}

test("the socket of a killed run hides no other sidecar", async (t) => {
  const machine = new Machine(t);
  await machine.signal(await runWithSession(machine), "SIGKILL");
  const folders = join(machine.home, "sessioncast");
  const sockets = readdirSync(folders).map((name) => join(folders, name, "project.sock"));
  assert(sockets.some(existsSync), "it has left its socket behind");
  const usual = join(folders, "sessioncast.sock");
  const plain = machine.spawn("shop", [...sessioncast, "start", "--socket", usual], {
    SESSIONCAST_CLUSTER: `test-${process.pid}`,
  });
  await plain.until(() => /\bready\b/.test(plain.output), "it is ready");
  assert.match(await machine.ask("shop", "set", "other", "user=bob"), /^0 /);
});

test("start --persist stops when its terminal closes", { skip: withoutTerminal }, async (t) => {
  const machine = new Machine(t);
  const line = `exec ${sessioncast.join(" ")} start --persist`;
  const words = ["script", "--quiet", "--command", line, "/dev/null"];
  const env = { SHELL: "/bin/sh", SESSIONCAST_SESSIONS_FLUSH_MS: "1m" };
  const terminal = machine.spawn("shop", words, env);
  await terminal.until(() => /\bready\b/.test(terminal.output), "it is ready");
  const pid = Number(/process +(\d+)/.exec(terminal.output)?.[1]);
  t.after(() => existsSync(`/proc/${pid}`) && process.kill(pid, "SIGKILL"));
  process.kill(pid, "SIGHUP");
  await terminal.until(() => /keys_reloaded/.test(terminal.output), "SIGHUP alone reloads");
  assert.match(await machine.ask("shop", "set", "s", "user=ada"), /^0 /);
  // Frozen, it gets the kernel's signal only at the start of those that a shell would add.
  process.kill(pid, "SIGSTOP");
  await terminal.stop("SIGKILL");
  const shell = `kill -CONT ${pid}; for n in $(seq 20000); do kill -HUP ${pid} || break; done`;
  await machine.sh("", shell).ended;
  await eventually(() => !existsSync(`/proc/${pid}`), "it ends");
  assert.match(await machine.ask("shop", ...runGet), /^0 .*\bada\b/s);
});

test("run ends without an app if nodemon restarts it while its sidecar starts", async (t) => {
  const machine = new Machine(t);
  const words = [...sessioncast, "run", "--persist", ...idle];
  // Alone, the sidecar never reaches this minimum, and so the app never starts.
  const run = machine.spawn("shop", words, { SESSIONCAST_GOSSIP_NODES_MIN: "2" });
  await run.until(() => /\bstarted\b/.test(run.output), "the sidecar starts");
  await machine.signal(run, "SIGUSR2");
  assert.equal(await run.ended, 128 + constants.signals.SIGUSR2);
});

test("run seals a sidecar that runs alone", async (t) => {
  const machine = new Machine(t);
  const app = [...sessioncast, "stats", "--json"];
  const said = await machine.ask("shop", "run", "--socket", join(machine.home, "s"), "--", ...app);
  assert.match(said, /"uses": ?"[0-9a-f]{8}"/);
  assert.doesNotMatch(said, /no_key/);
});

test("--persist makes up no key for a cluster", async (t) => {
  const said = await new Machine(t).ask("shop", "start", "--persist", "--cluster", "site");
  assert.match(said, /^2 .*add the cluster's --key-file/s);
});

test("run makes no backup with a key that ends with it", async (t) => {
  const machine = new Machine(t);
  const app = [...sessioncast, "export", "backup"];
  const said = await machine.ask("shop", "run", "--socket", join(machine.home, "s"), "--", ...app);
  assert.match(said, /^1 .*--key-file/s);
});
