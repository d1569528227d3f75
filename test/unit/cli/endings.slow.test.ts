import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { served } from "../../support/client/served-client.ts";
import { binPath } from "../../support/processes/sidecar-process.ts";
import { eventually, until } from "../../support/until.ts";

/** A pipe and no socket, as Node would make for a process: a shell has to make it. */
function inShell(script: string, socket: string) {
  const words = ["-c", script, process.execPath, binPath, socket];
  return spawn("sh", words, { stdio: ["ignore", "pipe", "pipe"] });
}

test("watch exits at an event after its reader has closed", async (t) => {
  const { client, path, server } = await served(t);
  const shell = inShell('"$0" "$1" watch --full --socket "$2" | head -n 1', path);
  const outputs = Promise.all([text(shell.stdout), text(shell.stderr)]);
  await until(() => server.watching === 1);
  await client.create("first", {});
  await eventually(async () => {
    await client.patch("first", { set: { at: performance.now() } });
    return server.watching === 0;
  }, "watch has exited");
  const [shown, errors] = await outputs;
  assert.match(shown, /^\S+ created +first\n$/);
  assert.equal(errors, "");
});

for (const [words, signal] of [
  [["watch"], "SIGINT"],
  [["watch", "--json"], "SIGTERM"],
  [["stats", "--watch"], "SIGINT"],
] as const) {
  test(`${signal} ends ${words.join(" ")} silently`, async (t) => {
    const { path, server } = await served(t);
    const child = spawn(process.execPath, [binPath, ...words, "--socket", path]);
    const [shown, errors] = [text(child.stdout), text(child.stderr)];
    if (words[0] === "watch") await until(() => server.watching === 1);
    else await once(child.stdout, "data");
    child.kill(signal);
    assert.deepEqual(await once(child, "exit"), [0, null]);
    assert.equal(await errors, "");
    await shown;
  });
}

test("a command exits normally when its reader has closed the pipe", async (t) => {
  const { client, path } = await served(t);
  for (let at = 0; at < 2_000; at++) await client.create(`${"x".repeat(60)}${at}`, {});
  for (const words of ["list --full --limit 5000", "stats --all", "config", "--help"]) {
    const shell = inShell(`"$0" "$1" ${words} --socket "$2" | true`, path);
    assert.equal(await text(shell.stderr), "");
  }
});
