/** `sessioncast run`: an app and its sidecar, as one process to whoever starts and stops them. */
import { strict as assert } from "node:assert";
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { type TestContext, test } from "node:test";
import { ownCheckout } from "../../support/checkout.ts";
import { binPath, ProcessCluster } from "../../support/processes/sidecar-process.ts";
import { eventually } from "../../support/until.ts";

/** Here the name of this package leads an app to it. */

interface Run {
  readonly command: ChildProcess;
  /** What it and its app have written. */
  readonly said: { stdout: string; stderr: string };
  /** The exit code, when all is over. */
  readonly code: Promise<number>;
}

async function openCluster(context: TestContext): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.open();
  context.after(() => cluster.close());
  return cluster;
}

function run(
  context: TestContext,
  cluster: ProcessCluster,
  app: readonly string[],
  more: readonly string[] = [],
): Run {
  const { socket } = cluster.add("app");
  const flags = ["--node", "app", "--socket", socket, "--cluster", cluster.name, ...more];
  const argv = [binPath, "run", ...flags, "--port", String(cluster.port), "--", ...app];
  const command = spawn(process.execPath, argv, {
    cwd: ownCheckout,
    stdio: ["ignore", "pipe", "pipe"],
  });
  context.after(() => command.kill("SIGKILL"));
  const said = { stdout: "", stderr: "" };
  command.stdout.setEncoding("utf8").on("data", (text: string) => {
    said.stdout += text;
  });
  command.stderr.setEncoding("utf8").on("data", (text: string) => {
    said.stderr += text;
  });
  return { command, said, code: once(command, "close").then(([code]) => code) };
}

/** An app that is connected to the sidecar that it finds by itself. */
function connected(script: string, ...words: readonly string[]): readonly string[] {
  const client = `const client = await (await import("sessioncast")).connect({ timeoutMs: 60_000 });`;
  return [process.execPath, "--input-type=module", "-e", client + script, "--", ...words];
}

test("the app finds a ready sidecar, and its sessions outlive both", async (context) => {
  const cluster = await openCluster(context);
  const other = await cluster.add("other").start();
  const words = ["--port", "80", "-x", "", "a b", "--"];
  const script = `
    const { state, peers } = await client.stats();
    console.log(JSON.stringify({ state, peers: peers.length, words: process.argv.slice(1) }));
    await client.create("last", {});
    process.exit(3);`;
  const { code, said } = run(context, cluster, connected(script, ...words));
  assert.equal(await code, 3, said.stderr);
  assert.deepEqual(JSON.parse(said.stdout), { state: "ready", peers: 1, words });
  assert.equal((await other.stats()).sessions.count, 1);
});

test("a signal goes to the app, whose sidecar stays up meanwhile", async (context) => {
  const cluster = await openCluster(context);
  const script = `
    process.once("SIGTERM", async () => {
      await client.create("last", {});
      console.log((await client.count()));
      process.kill(process.pid, "SIGTERM");
    });
    setInterval(() => {}, 1000);
    console.log("runs");`;
  const { command, code, said } = run(context, cluster, connected(script));
  await eventually(() => said.stdout === "runs\n", "the app runs");
  command.kill("SIGTERM");
  assert.equal(await code, 128 + 15, said.stderr);
  assert.equal(said.stdout, "runs\n1\n");
});

test("a sidecar that dies is replaced, and the app goes on", async (context) => {
  const cluster = await openCluster(context);
  const script = `
    setInterval(() => {}, 1000);
    const { pid } = await client.stats();
    process.kill(pid, "SIGKILL");
    await new Promise((resolve) => client.once("disconnect", resolve));
    await new Promise((resolve) => client.once("connect", resolve));
    console.log((await client.stats()).pid !== pid);
    process.exit(0);`;
  const { code, said } = run(context, cluster, connected(script));
  assert.equal(await code, 0, said.stderr);
  assert.equal(said.stdout, "true\n");
  assert.match(said.stderr, /the sidecar was killed by SIGKILL/);
});

test("a sidecar does not outlive its parent", async (context) => {
  const cluster = await openCluster(context);
  const script = `console.log((await client.stats()).pid, process.pid);`;
  const { command, said } = run(
    context,
    cluster,
    connected(`${script} setInterval(() => {}, 1000)`),
  );
  await eventually(() => said.stdout.endsWith("\n"), "the app runs");
  const [sidecar = 0, app = 0] = said.stdout.split(" ").map(Number);
  command.kill("SIGKILL");
  context.after(() => process.kill(app, "SIGKILL"));
  await eventually(() => !isRunning(sidecar), "the sidecar has ended");
});

test("a failed start is reported, and no app runs without a sidecar", async (context) => {
  const cluster = await openCluster(context);
  const missing = run(context, cluster, ["no-such-program"]);
  assert.equal(await missing.code, 127);
  assert.match(missing.said.stderr, /there is no program no-such-program.* \(E_APP\)/);
  await cluster.nodes[0]?.start();
  const second = run(context, cluster, [process.execPath, "-e", "console.log('runs')"]);
  assert.equal(await second.code, 1);
  assert.equal(second.said.stdout, "");
  assert.match(second.said.stderr, /\(E_SOCKET_BUSY\)\n.*the app was not started/);
});

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}

test("after SIGTERM the sidecar of the last app looks for a successor", async (context) => {
  const cluster = await openCluster(context);
  const script = `await client.create("s", {}); process.stdout.write("up"); setInterval(Date, 99);`;
  const { command, said, code } = run(context, cluster, connected(script), [
    "--peers",
    "127.0.0.1",
  ]);
  await eventually(() => said.stdout === "up", "the app runs");
  command.kill("SIGTERM");
  await eventually(() => /waiting_for_successor|stopped/.test(said.stderr), "the app has ended");
  const successor = await cluster.add("successor").start();
  await code;
  assert.equal((await successor.stats()).sessions.count, 1);
});

test("without a configured cluster, run stays separate from a running sidecar", async (context) => {
  const cluster = await ProcessCluster.open();
  context.after(() => cluster.close());
  const developer = await cluster.add("dev", { SESSIONCAST_CLUSTER: "default" }).start();
  await (await developer.client()).create("of-the-developer", {});
  const script =
    'require("sessioncast").connect({ timeoutMs: 60_000 }).then(async (c) => console.log(await c.count()))';
  const flags = ["--socket", cluster.add("app").socket, "--port", `${cluster.port}`];
  const argv = [binPath, "run", ...flags, "--", process.execPath, "-e", script];
  assert.equal(
    String(execFileSync(process.execPath, argv, { cwd: ownCheckout, stdio: "pipe" })),
    "0\n",
  );
});
