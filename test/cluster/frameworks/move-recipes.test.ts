/** The recipes of migrating-from-redis.md, word for word, with an Express app. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { listening, openShop, type Shop } from "../../support/frameworks/moving-shop.ts";
import { withoutLongTests } from "../../support/long-tests.ts";
import { codeIn, procedure, type Section } from "../../support/procedures.ts";
import { shellBlocks } from "../../support/processes/machine.ts";
import type { SidecarProcess } from "../../support/processes/sidecar-process.ts";
import type { TestProcess } from "../../support/processes/test-process.ts";
import { withoutRedis } from "../../support/redis/redis-process.ts";
import { RedisSite } from "../../support/redis/redis-site.ts";
import { eventually } from "../../support/until.ts";

const skip = withoutRedis();
const long = { skip: skip || withoutLongTests };
const check = procedure("config/manual/migrating-from-redis.md", "Check first", [1, 0]);
const migrate = procedure("config/manual/migrating-from-redis.md", "Migrate", [1, 5]);
const backToRedis = procedure("config/manual/migrating-from-redis.md", "Go back to Redis", [1, 0]);
const oneMachine = procedure("config/manual/migrating-from-redis.md", "On one machine", [3, 5]);
const servers = procedure("config/manual/migrating-from-redis.md", "On servers", [1, 0]);
const backToConnect = procedure(
  "config/manual/migrating-from-redis.md",
  "Back to connect-redis",
  [2, 3],
);

interface Recipe {
  copy(): Promise<unknown>;
  copyAgainAndStart(): Promise<TestProcess>;
  stop(app: TestProcess): Promise<unknown>;
  goBack(): Promise<string>;
}

/** Users log in and out before the first copy, between the two, and in the new version. */
async function moveAndGoBack(shop: Shop, recipe: Recipe) {
  const old = await shop.startOld();
  await shop.logIn("ada", "bob", "cy");
  await recipe.copy();
  await shop.logOut("bob");
  await shop.logIn("dee");
  await old.stop();
  const app = await listening(await recipe.copyAgainAndStart());
  assert.deepEqual(await shop.loggedIn(), ["ada", "cy", "dee"]);
  await shop.logOut("cy");
  await shop.logIn("eve");
  await recipe.stop(app);
  assert.match(await recipe.goBack(), /^copied 3 sessions to Redis$/m);
  const again = await shop.startOld();
  assert.deepEqual(await shop.loggedIn(), ["ada", "dee", "eve"]);
  return again;
}

test("on one machine, users stay logged in and out through the move and back", {
  skip,
}, async (t) => {
  const shop = await openShop(t);
  const { machine } = shop;
  const [first = "", second = ""] = shop.blocks(oneMachine);
  const [back = "", backOnServers = ""] = shop.blocks(backToConnect);
  // Both steps are typed into one terminal.
  const terminal = machine.sh("shop", `read _\n${first}\necho first done; read _\n${second}`);
  await moveAndGoBack(shop, {
    copy() {
      terminal.child.stdin?.write("\n");
      return terminal.until(() => terminal.output.includes("first done"), "the first copy ends");
    },
    async copyAgainAndStart() {
      terminal.child.stdin?.write("\n");
      return terminal;
    },
    async stop() {
      await machine.signal(terminal, "SIGINT");
      await eventually(
        () => / stopped\b/.test(terminal.output.split("listening")[1] ?? ""),
        "it stops",
      );
    },
    async goBack() {
      const forgotten = machine.sh("shop", backOnServers);
      assert.equal(await forgotten.ended, 1);
      assert.match(forgotten.output, /has persisted sessions: put sessioncast run --persist/);
      return await machine.run("shop", back);
    },
  });
});

test("on servers, users stay logged in and out through the move and back", { skip }, async (t) => {
  const shop = await openShop(t);
  const { machine } = shop;
  const site = await RedisSite.sealed(2);
  t.after(() => site.close());
  machine.env.SESSIONCAST_SOCKET = site.nodes[1]?.socket ?? "";
  const [line = ""] = shop.blocks(servers);
  const copy = () => machine.run("", line.replace("/run/sessioncast/redis.sock", site.socketOf(0)));
  await moveAndGoBack(shop, {
    copy,
    copyAgainAndStart: () => copy().then(() => machine.sh("shop", "exec node app.mjs")),
    stop: (app) => app.stop(),
    goBack: () => machine.run("shop", shop.blocks(backToConnect)[1] ?? ""),
  });
});

test("the way back from a sidecar without sessions changes nothing", { skip }, async (t) => {
  const { machine, redis, blocks } = await openShop(t);
  await redis.ask("SET", "sess:a", "{}");
  const back = machine.sh("shop", blocks(backToConnect)[0] ?? "");
  assert.equal(await back.ended, 1);
  assert.match(back.output, /has no sessions, so Redis is unchanged/);
  assert.equal(await redis.ask("GET", "sess:a"), "{}");
});

test("the way back keeps an attribute named id", { skip }, async (t) => {
  const [{ machine, redis, blocks }, site] = await Promise.all([openShop(t), RedisSite.start(1)]);
  t.after(() => site.close());
  const node = site.nodes[0] as SidecarProcess;
  machine.env.SESSIONCAST_SOCKET = node.socket;
  // @fastify/session has no accessor of this name, so an app may store its user there.
  const session = { cookie: { originalMaxAge: null }, id: 7, sessionId: "x" };
  await (await node.client()).create("a", session);
  await machine.run("shop", blocks(backToConnect)[1] ?? "");
  assert.deepEqual(JSON.parse(String(await redis.ask("GET", "sess:a"))), session);
});

test("a Redis client's users stay logged in and out through the move and back", long, async (t) => {
  const [shop, site] = await Promise.all([openShop(t), RedisSite.sealed(2)]);
  t.after(() => site.close());
  const run = (section: Section) => {
    const [block = ""] = shop.blocks(section);
    return shop.machine.run("", block.replace("/run/sessioncast/redis.sock", site.socketOf(0)));
  };
  let app = await shop.startOld();
  await shop.logIn("ada", "bob", "cy", "dee");
  assert.match(await run(check), /sess:\* +0 +string +4 /);
  await run(migrate);
  await shop.logOut("bob");
  await shop.logIn("eve");
  await app.stop();
  await run(migrate);
  app = await shop.startOld(site.socketOf(1));
  assert.deepEqual(await shop.loggedIn(), ["ada", "cy", "dee", "eve"]);
  await shop.logOut("cy");
  await run(backToRedis);
  await shop.logOut("dee");
  await shop.logIn("flo");
  await app.stop();
  await run(backToRedis);
  await shop.startOld();
  assert.deepEqual(await shop.loggedIn(), ["ada", "eve", "flo"]);
});

test(
  "after the sidecars were emptied, a second move keeps users logged in and out",
  long,
  async (t) => {
    const [shop, site] = await Promise.all([openShop(t), RedisSite.sealed(2, { hasDisks: true })]);
    t.after(() => site.close());
    const { machine } = shop;
    const { socket } = site.nodes[1] as SidecarProcess;
    machine.env.SESSIONCAST_SOCKET = socket;
    const [line = ""] = shop.blocks(servers);
    const copy = () =>
      machine.run("", line.replace("/run/sessioncast/redis.sock", site.socketOf(0)));
    const old = await moveAndGoBack(shop, {
      copy,
      copyAgainAndStart: () => copy().then(() => shop.startNew(socket)),
      stop: (app) => app.stop(),
      goBack: () => machine.run("shop", shop.blocks(backToConnect)[1] ?? ""),
    });
    await shop.logOut("dee");
    const { text } = procedure(
      "config/manual/migrating-from-redis.md",
      "Empty the sidecars",
      [0, 4],
    );
    const empty = codeIn(text, "find /var/lib/sessioncast");
    await Promise.all(site.nodes.map((node) => node.kill()));
    await machine.run(
      "",
      empty.replace("/var/lib/sessioncast", `${site.cluster.directory}/disk-*`),
    );
    await Promise.all(site.nodes.map((node) => node.start()));
    await site.cluster.converged(0);
    await copy();
    await shop.logIn("flo");
    await old.stop();
    await copy();
    await shop.startNew(socket);
    assert.deepEqual(await shop.loggedIn(), ["ada", "eve", "flo"]);
  },
);

test("under PM2, users stay logged in and out through the move and back", {
  skip: skip || (spawnSync("which", ["pm2"]).status !== 0 && "pm2 is not installed"),
}, async (t) => {
  const shop = await openShop(t, "pm2 kill");
  const { machine } = shop;
  const [, , lines = ""] = shop.blocks(oneMachine);
  const [start = ""] = shellBlocks("config/manual/supervisors.md", "## PM2");
  const startApp = "(cd $app && pm2 start app.mjs --name shop) && exec pm2 logs shop --raw";
  // The sidecar's directory holds the link to a release.
  await machine.run(
    "",
    "mkdir site && mv shop site/1 && ln -s 1 site/current && ln -s site/1 shop",
  );
  const first = `${lines}\n${start.replace("/srv/shop", "~/site")}\ncopy`;
  const terminal = machine.sh("", `read _\n${first}\necho first done; read _\ncopy\n${startApp}`);
  await moveAndGoBack(shop, {
    copy() {
      terminal.child.stdin?.write("\n");
      return terminal.until(() => terminal.output.includes("first done"), "the first copy ends");
    },
    async copyAgainAndStart() {
      terminal.child.stdin?.write("\n");
      return terminal;
    },
    stop: () => machine.run("", "pm2 stop shop"),
    goBack: () => machine.run("shop", shop.blocks(backToConnect)[1] ?? ""),
  });
});
