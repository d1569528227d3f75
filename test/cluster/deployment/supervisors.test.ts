/** The page about other supervisors, with the app of Getting started and its users. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import { blockIn, firstApp, linkFirstApp, Users } from "../../support/frameworks/first-app.ts";
import { withoutLongTests as skip } from "../../support/long-tests.ts";
import { codeIn, procedure } from "../../support/procedures.ts";
import { freeTcpPort, freeUdpPort } from "../../support/processes/free-port.ts";
import { Machine } from "../../support/processes/machine.ts";
import { eventually } from "../../support/until.ts";

const pm2 = procedure("config/manual/supervisors.md", "PM2", [1, 0]);
const run = procedure("config/manual/supervisors.md", "One app and its sidecar", [0, 0]);
const stopping = procedure("config/manual/operating.md", "Stop a sidecar", [0, 0]);

/** The app is in `shop`, and `tool` is an npm package with a command. */
async function openShop(t: TestContext, tool = "", addition = "") {
  const machine = new Machine(t, tool.startsWith("pm2") ? "pm2 kill" : undefined);
  const port = await freeTcpPort();
  const app = firstApp(port).replace("app.listen", "const server = $&") + addition;
  linkFirstApp(machine, "shop", app);
  machine.env.SESSION_SECRET = "of the test";
  // npm needs the user's settings for the registry.
  const install = `npm install --global --prefix ${machine.home} --no-audit --no-fund ${tool}`;
  const npm = tool === "" ? undefined : machine.sh("", install, process.env);
  assert.equal((await npm?.ended) ?? 0, 0, npm?.output);
  return { machine, port, app, users: new Users(port) };
}

test("a script waits for its sidecar, and fails if the sidecar exits", { skip }, async (t) => {
  const { shellBlocks } = procedure("config/manual/supervisors.md", "Any supervisor", [1, 0]);
  const [line] = `${shellBlocks[0]}`.split("\n");
  const machine = new Machine(t);
  machine.installCommand();
  machine.env.SESSIONCAST_CLUSTER = `test-${process.pid}`;
  machine.env.SESSIONCAST_GOSSIP_PORT = `${await freeUdpPort()}`;
  machine.env.SESSIONCAST_SOCKET = `${machine.home}/sidecar.sock`;
  const broken = machine.sh("", `${line}\necho the app starts`, {
    SESSIONCAST_GOSSIP_KEY_FILE: "missing",
  });
  assert.notEqual(await broken.ended, 0);
  assert.doesNotMatch(broken.output, /the app starts/);
  assert.match(await machine.run("", `${line}\nsessioncast stats --json`), /"state": ?"ready"/);
});

test("in PM2's cluster mode, a reload and a reboot log nobody out", { skip }, async (t) => {
  const { machine, users } = await openShop(t, "pm2@7.1.4");
  const startApp = codeIn(pm2.text, "-i max").replace("max", "2");
  const [startSidecar = ""] = pm2.shellBlocks;
  await machine.run("shop", startApp);
  await machine.run("", startSidecar.replace("/srv/shop", "~/shop"));
  assert.match(await machine.ask("shop", "wait", "--timeout", "2m"), /^0 /);
  const pid = async () => JSON.parse(await machine.run("shop", "pm2 pid shop-sessions"));
  const restartBy = (script: string) => async () => {
    const before = await pid();
    await machine.run("", script);
    assert.match(await machine.ask("shop", "wait", "--timeout", "2m"), /^0 /);
    assert.notEqual(await pid(), before);
  };
  for (const script of [codeIn(pm2.text, "pm2 reload"), "pm2 kill; pm2 resurrect"]) {
    const { failed, ...harm } = await users.through(restartBy(script));
    t.diagnostic(`${script}: ${failed} pages failed`);
    assert.deepEqual(harm, { loggedOut: 0, undone: 0 }, script);
  }
});

test("a sidecar that PM2 has stopped stays stopped after a reboot", { skip }, async (t) => {
  const { machine } = await openShop(t, "pm2@7.1.4");
  await machine.run("", `${pm2.shellBlocks[0]}`.replace("/srv/shop", "~/shop"));
  assert.match(await machine.ask("shop", "wait", "--timeout", "2m"), /^0 /);
  assert.match(await machine.ask("shop", "set", "s", "user=ada"), /^0 /);
  const stop = codeIn(stopping.text, "pm2").replace("NAME", "shop-sessions");
  for (const script of [stop, "pm2 kill; pm2 resurrect"]) {
    await machine.run("", script);
    assert.match(await machine.run("", "pm2 describe shop-sessions"), /status\W+stopped/, script);
    assert.match(await machine.ask("shop", "get", "s"), /^1 .*no sidecar answers/s);
  }
  await machine.run("", "pm2 start shop-sessions");
  assert.match(await machine.ask("shop", "wait", "--timeout", "2m"), /^0 /);
  assert.match(await machine.ask("shop", "get", "s"), /^0 .*\bada\b/s);
});

test("deleting the state folder of --persist logs everybody out", { skip }, async (t) => {
  const { steps } = procedure(
    "config/manual/migrating-from-redis.md",
    "Empty the sidecars",
    [0, 4],
  );
  assert.match(`${steps[1]}`, /With `--persist`, delete the project's \[state folder\]/);
  const files = procedure("config/manual/reference/files.md", "A project's files", [0, 0]);
  const folder = codeIn(files.text, "<hash").replace(/<.*>/, "*");
  const { machine, port, users } = await openShop(t);
  delete machine.env.XDG_STATE_HOME;
  const jars = new Map(["ada", "bob", "cy"].map((name) => [name, new CookieJar()]));
  const load = async (jar: CookieJar, path = "/", method = "GET") => {
    const init = { method, headers: { connection: "close" } };
    return (await jar.visitText(`http://127.0.0.1:${port}${path}`, init)).text.trim();
  };
  /** Starts the site, and returns whom it takes the users for. Stopping `run` stops the app too. */
  const serve = async ({ withLogins = false } = {}) => {
    const site = machine.sh(
      "shop",
      "exec node_modules/.bin/sessioncast run --persist -- node app.mjs",
    );
    await users.served();
    if (withLogins) for (const [name, jar] of jars) await load(jar, `/login/${name}`, "POST");
    const pages = await Promise.all(Array.from(jars.values(), (jar) => load(jar)));
    await site.stop("SIGTERM");
    await assert.rejects(load(new CookieJar()), "the app has stopped");
    return pages;
  };
  assert.deepEqual(await serve({ withLogins: true }), [...jars.keys()]);
  assert.deepEqual(await serve(), [...jars.keys()], "without step 2");
  await machine.run("", `rm -r ${folder}`);
  assert.deepEqual(await serve(), ["nobody", "nobody", "nobody"]);
  assert.deepEqual(await serve({ withLogins: true }), [...jars.keys()]);
});

test("under nodemon, an app that stops slowly comes back with its users", { skip }, async (t) => {
  const cleanUp = `console.log("the app runs");
    process.on("exit", () => console.log("the app ends"));
    process.on("SIGUSR2", () => { server.close(); setTimeout(process.exit, 3000); });`;
  const { machine, app, users } = await openShop(t, "nodemon@3.1.15", cleanUp);
  const nodemon = machine.sh("shop", codeIn(run.text, "nodemon --exec"));
  const starts = () => nodemon.output.split("the app runs").length;
  for (const change of [1, 2, 3]) {
    const { loggedOut, undone } = await users.through(async () => {
      const before = starts();
      machine.write("shop/app.mjs", `${app}// ${change}`);
      await eventually(() => {
        assert.doesNotMatch(nodemon.output, /the app was not started/);
        return starts() > before;
      }, "the app is back");
    });
    assert.deepEqual({ loggedOut, undone }, { loggedOut: 0, undone: 0 });
  }
  // On a slow machine, a sidecar that starts too early may still find the old one gone.
  const events = nodemon.output.match(/(?<=\[nodemon\] )starting|(?<=the app )ends/g);
  assert.equal(events?.join(" "), `starting${" ends starting".repeat(3)}`, nodemon.output);
});

test("the command for a container runs an app, alone and without a disk", { skip }, async (t) => {
  const { machine, app, users } = await openShop(t);
  machine.write("shop/package.json", '{ "type": "module" }');
  machine.write("shop/app.js", app);
  // A container has its own /run. Here, root's default socket would be that of the host.
  machine.env.SESSIONCAST_SOCKET = `${machine.home}/sidecar.sock`;
  const command = JSON.parse(blockIn(run, "dockerfile").replace("CMD", ""));
  const container = machine.spawn("shop", command);
  const restart = () => container.stop("SIGTERM").then(() => machine.spawn("shop", command));
  assert.deepEqual(await users.through(async () => {}), { loggedOut: 0, undone: 0, failed: 0 });
  assert((await users.through(restart)).loggedOut >= 4, "only --persist keeps the sessions");
});
