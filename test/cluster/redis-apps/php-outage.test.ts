/** PHP with the manual's php.ini while its sidecar is away. `restarts.test.ts` is the long form. */
import { strict as assert } from "node:assert";
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { startRedisServer } from "../../../src/local/redis/server/redis-server.ts";
import { freeTcpPort } from "../../support/processes/free-port.ts";
import { ProcessCluster, type SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { serveRedis } from "../../support/redis/served-redis.ts";
import { eventually } from "../../support/until.ts";
import { sources } from "./app-builds.ts";
import { AppSite, type Server, withSite } from "./app-site.ts";
import { phpIni } from "./php-app.ts";
import { Visitor } from "./visitor.ts";

const skip = spawnSync("php", ["--ri", "redis"]).status !== 0 && "phpredis is not installed";

/** PHP's own web server. By default no timeout strikes on a slow machine. */
async function serve(
  site: AppSite,
  server: Server,
  ini: string,
  seconds = 60,
  root = `${sources}/php`,
): Promise<number> {
  const port = await freeTcpPort();
  const own = `display_errors = 0\nsys_temp_dir = ${server.home}\n`;
  const timed = ini.replaceAll("read_timeout=7", `read_timeout=${seconds}`);
  const file = site.write(server, "php.ini", own + timed);
  const command = ["php", "-c", file, "-S", `127.0.0.1:${port}`, "-t", root];
  return await site.start(server, port, command, { PHP_CLI_SERVER_WORKERS: "4" });
}

async function assertRefused(visit: ReturnType<Visitor["visit"]>): Promise<void> {
  const { status, cookies } = await visit;
  assert.deepEqual({ status, cookies }, { status: 503, cookies: [] });
}

/** Sends a POST that stops at a `step` of index.php, and resolves when it is there. */
async function begin(t: TestContext, visitor: Visitor, step: "early" | "late") {
  const gate = createServer().listen(0, "127.0.0.1");
  t.after(() => gate.close());
  await once(gate, "listening");
  const visit = visitor.visit(`/?add&${step}=${(gate.address() as AddressInfo).port}`, {});
  const [waiting] = (await once(gate, "connection")) as [Socket];
  return () => {
    waiting.end();
    return visit;
  };
}

test("with held sockets, PHP's requests finish or wait during a restart", { skip }, (t) =>
  withSite(t, "held sidecars", "socket", async (site) => {
    const server = site.servers[0] as Server;
    const node = site.cluster.nodes[0] as SidecarProcess;
    const visitor = new Visitor([await serve(site, server, phpIni(site, server))]);
    assert.equal(await visitor.read("/?login=ada"), "ada 0");
    const lock = `PHPREDIS_SESSION:${visitor.jar.value("PHPSESSID")}_LOCK`;
    const idle = await site.connect(0);
    await idle.ask("SET", "pooled", "1");
    const finish = await begin(t, visitor, "late");
    const why = ["bin/sessioncast.js", "why", lock.replace("_LOCK", ""), "--socket", node.socket];
    assert.match(`${spawnSync(process.execPath, why).stdout}`, /locked .* on node-0/);
    const stopped = node.kill("SIGINT");
    await idle.ended();
    const finished = finish();
    await stopped;
    // A request that was cut off would still have its lock, and wait for the next sidecar.
    const peer = await site.connect(1);
    t.after(() => peer.close());
    assert.equal(await peer.ask("EXISTS", lock), ":0");
    assert.deepEqual(await finished, { status: 200, text: "ada 1", cookies: [] });
    const waiting = visitor.visit("/?add", {});
    await node.start();
    assert.deepEqual(await waiting, { status: 200, text: "ada 2", cookies: [] });
  }),
);

test("with php-prepend.php, a sidecar that is away means 503 and no new cookie", {
  skip,
}, async (t) => {
  const site = new AppSite(await ProcessCluster.open(), false, "socket");
  t.after(() => site.close());
  await site.gate.open();
  // The server runs in this process and has no peers, so a busy machine cannot make it refuse.
  const port = { host: "127.0.0.1", port: await freeTcpPort(), password: site.password };
  const { server: first, service } = await serveRedis(t, { port });
  const server = { index: 0, socket: first.path, port: port.port, home: site.cluster.directory };
  const visitors: Visitor[] = [];
  for (const [way, strict] of [
    ["socket", 1],
    ["port", 1],
    ["socket", 0],
  ] as const) {
    const ini = `${phpIni(site, server, way)}session.use_strict_mode = ${strict}`;
    const visitor = new Visitor([await serve(site, server, ini)]);
    assert.equal(await visitor.read("/?login=bob"), "bob 0");
    assert.equal(await visitor.read("/?logout"), "nobody 0");
    assert.equal(await visitor.read("/?login=ada"), "ada 0");
    visitors.push(visitor);
  }
  // This request passes the check, and starts its session only when the sidecar is gone.
  const finish = await begin(t, visitors[0] as Visitor, "early");
  await first.close();
  await assertRefused(finish());
  for (const visitor of visitors) {
    await assertRefused(visitor.visit("/?add", {}));
    assert.equal((await visitor.visit("/")).text, "Service Unavailable\n", "the app did not run");
  }

  const node = { state: "joining", isInDoubt: false };
  const next = await startRedisServer({
    path: first.path,
    port,
    service: {
      ...service,
      hello: () => ({ ...service.hello(), state: node.state }),
      check: () => (node.isInDoubt ? "joining" : undefined),
      // Only the command that looks for the session fails.
      resolve: (_ids, _need, done) => {
        node.isInDoubt = false;
        done("joining");
      },
    },
  });
  t.after(() => next.close());
  for (const visitor of visitors) {
    Object.assign(node, { state: "joining", isInDoubt: true });
    assert.equal((await visitor.visit("/")).text, "Service Unavailable\n", "it is loading");
    assert.equal(await visitor.read("/"), "ada 0", "it is loading, and a peer has the session");
    Object.assign(node, { state: "ready", isInDoubt: true });
    await assertRefused(visitor.visit("/"));
    assert.equal(await visitor.read("/"), "ada 0");
  }
});

test("with php-prepend.php, requests do not queue up behind a frozen sidecar", {
  skip,
}, async (t) => {
  const site = new AppSite(await ProcessCluster.open(), false, "socket");
  t.after(() => site.close());
  await site.gate.open();
  const { server: first, service } = await serveRedis(t);
  const server = { index: 0, socket: first.path, port: 0, home: site.cluster.directory };
  const hasty = new Visitor([await serve(site, server, phpIni(site, server), 0.2)]);
  const patient = new Visitor([await serve(site, server, phpIni(site, server), 3_600)]);
  assert.equal(await patient.read("/?login=ada"), "ada 0");
  await first.close();
  const frozen = createServer((client) => client.resume())
    .listen(first.path)
    .unref();
  await once(frozen, "listening");
  const waiting = patient.visit("/");
  await once(frozen, "connection");
  await assertRefused(hasty.visit("/"));
  // Only the other worker's timeout can keep these from waiting for an hour.
  await assertRefused(waiting);
  await assertRefused(patient.visit("/"));
  await once(frozen.close(), "close");
  const next = await startRedisServer({ path: first.path, service });
  t.after(() => next.close());
  await eventually(async () => (await patient.read("/")) === "ada 0", "it is asked again");
});

test("php-prepend.php answers 503 for nothing but the sidecar", { skip }, async (t) => {
  const site = new AppSite(await ProcessCluster.open(), false, "socket");
  t.after(() => site.close());
  await site.gate.open();
  const { path } = (await serveRedis(t)).server;
  const server = { index: 0, socket: path, port: 0, home: site.cluster.directory };
  for (const [ini, code, expected] of [
    ["", "session_start(); session_destroy(); throw new Exception();", 500],
    ["", "$_SESSION = []; throw new RedisException('of the cache');", 500],
    [`session.save_path = ${server.home}`, "echo 'page';", "page"],
    ["disable_functions = stream_socket_client", "session_start(); echo 'page';", "page"],
  ] as const) {
    site.write(server, "index.php", `<?php ${code}`);
    const port = await serve(site, server, phpIni(site, server) + ini, 60, server.home);
    assert.equal(await new Visitor([port]).read("/"), expected, ini + code);
  }
});
