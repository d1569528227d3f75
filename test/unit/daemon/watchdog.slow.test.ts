import { strict as assert } from "node:assert";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { constants } from "node:fs";
import { text } from "node:stream/consumers";
import { test } from "node:test";

const skip = process.platform !== "linux" && "/proc is a thing of Linux";
const module = new URL("../../../src/daemon/watchdog.ts", import.meta.url).href;
const block = (ms: number) =>
  `Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ${ms});`;

/** The watchdog shares stderr, so this resolves only when it has ended too. */
async function guarded(code: string, variables = {}, before = "") {
  const script = `import { startWatchdog } from "${module}"; ${before}
    startWatchdog({ warn: console.error }); ${code}`;
  const env = { PATH: process.env.PATH, SIDECAR_WATCHDOG_SEC: "2", ...variables };
  const child = spawn(process.execPath, ["--input-type=module", "-e", script], { env });
  const [stderr, [status, signal]] = await Promise.all([text(child.stderr), once(child, "exit")]);
  return { stderr, end: signal ?? status };
}

test("the watchdog kills a process that is stopped, blocked or in a loop", { skip }, async () => {
  const freezes = ['process.kill(process.pid, "SIGSTOP")', block(120_000), "for (;;);"];
  for (const { stderr, end } of await Promise.all(freezes.map((code) => guarded(code)))) {
    assert.equal(end, "SIGKILL");
    assert.match(stderr, /killed the frozen sidecar \d+.*E_FROZEN/);
  }
});

test("the watchdog spares one that is idle, busy, or late without a core", { skip }, async () => {
  const busy = `for (const end = Date.now() + 4000; Date.now() < end; await new Promise(setImmediate))
    for (const turn = Date.now() + 300; Date.now() < turn; );`;
  // As on a starved host, a thread is runnable, and the main thread gets no CPU time.
  const runnable = `import { Worker } from "node:worker_threads";
    const worker = new Worker("for (;;);", { eval: true });
    await new Promise((online) => worker.on("online", online));`;
  const runs = [
    guarded("setTimeout(() => {}, 4000)"),
    guarded(busy),
    guarded(`${block(4_000)} worker.terminate()`, {}, runnable),
    guarded(block(4_000), { SIDECAR_WATCHDOG_SEC: "0" }),
  ];
  for (const run of await Promise.all(runs)) assert.deepEqual(run, { stderr: "", end: 0 });
});

test("a missing bash is logged, and a wrong time is refused", { skip }, async () => {
  const { stderr, end } = await guarded("", { PATH: "/nonexistent" });
  assert.match(stderr, /watchdog_lost/);
  assert.equal(end, 0);
  assert.match((await guarded("", { SIDECAR_WATCHDOG_SEC: "1m" })).stderr, /no number of seconds/);
});

test("with a watchdog, a log that nobody reads still cannot block", { skip }, async () => {
  const { stderr } = await guarded(
    'console.error(readFileSync("/proc/self/fdinfo/2", "utf8"))',
    { SIDECAR_WATCHDOG_SEC: "600" },
    'import { readFileSync } from "node:fs"; process.stderr.on("error", () => {});',
  );
  const [, flags = ""] = /flags:\s*(\d+)/.exec(stderr) ?? [];
  assert.notEqual(Number.parseInt(flags, 8) & constants.O_NONBLOCK, 0);
});
