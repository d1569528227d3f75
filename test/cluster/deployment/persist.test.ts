/** Sidecars of projects on one machine. */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, realpathSync } from "node:fs";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import { socketPathFor } from "../../support/client/local-server.ts";
import { binPath } from "../../support/processes/sidecar-process.ts";
import { TestProcess } from "../../support/processes/test-process.ts";

const command = [process.execPath, binPath];

function machine(t: TestContext) {
  const all: TestProcess[] = [];
  t.after(() => Promise.all(all.map((each) => each.stop())));
  const home = realpathSync(dirname(socketPathFor(t)));
  const spawn = (project: string, ...words: string[]) => {
    const cwd = join(home, project);
    mkdirSync(cwd, { recursive: true });
    const child = TestProcess.spawn([...command, ...words], { cwd, env: { XDG_STATE_HOME: home } });
    all.push(child);
    return child;
  };
  const ask = async (project: string, ...words: string[]) => {
    const child = spawn(project, ...words);
    return `${await child.ended} ${child.output}`;
  };
  return { home, spawn, ask };
}

test("the line for PM2 keeps sessions across a restart, and two projects apart", async (t) => {
  const page = readFileSync(join(binPath, "../../config/manual/deploying.md"), "utf8");
  const words = /^pm2 start .* -- (.*)/m.exec(page)?.[1]?.split(" ") ?? [];
  assert(words.includes("--persist"));
  const { spawn, ask } = machine(t);
  const start = async (project: string) => {
    const sidecar = spawn(project, ...words);
    await sidecar.until(() => /\bready\b/.test(sidecar.output), "it is ready");
    return sidecar;
  };
  const [shop] = await Promise.all([start("shop"), start("blog")]);
  const set = await ask("shop/src", "set", "s", "user=ada");
  assert.match(set, /using the sidecar of \S+shop\n {2}for \S+blog, add --socket/);
  assert.doesNotMatch(await ask("blog", "get", "s"), /^0 /);
  await shop.stop("SIGINT");
  assert.match(await ask("shop", "get", "s"), /^1 .*no sidecar answers at \S+project.sock/s);
  assert.match(
    await ask("shop", "run", "--persist", "--", ...command, "get", "s"),
    /^0 .*\bada\b/s,
  );
});

test("run seals a sidecar that runs alone", async (t) => {
  const { home, ask } = machine(t);
  const said = await ask(
    "shop",
    "run",
    "--socket",
    join(home, "s"),
    "--",
    ...command,
    "stats",
    "--json",
  );
  assert.match(said, /"uses": ?"[0-9a-f]{8}"/);
  assert.doesNotMatch(said, /no_key/);
});

test("--persist makes up no key for a cluster", async (t) => {
  const said = await machine(t).ask("shop", "start", "--persist", "--cluster", "site");
  assert.match(said, /^2 .*add the cluster's --key-file/s);
});

test("run makes no backup with a key that ends with it", async (t) => {
  const { home, ask } = machine(t);
  const app = [...command, "export", "backup"];
  const said = await ask("shop", "run", "--socket", join(home, "s"), "--", ...app);
  assert.match(said, /^1 .*--key-file/s);
});
