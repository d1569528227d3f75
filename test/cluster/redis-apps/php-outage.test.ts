/** PHP with the manual's php.ini while its sidecar is away. `restarts.test.ts` is the long form. */
import { strict as assert } from "node:assert";
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { test } from "node:test";
import { freeTcpPort } from "../../support/processes/free-port.ts";
import { sources } from "./app-builds.ts";
import { type AppSite, type Server, withSite } from "./app-site.ts";
import { phpIni } from "./php-app.ts";
import { Visitor } from "./visitor.ts";

const skip = spawnSync("php", ["--ri", "redis"]).status !== 0 && "phpredis is not installed";
const [onThePort, prepend] = [1, 2];

/** The gate has no php-fpm, so this is PHP's own web server. */
async function serve(site: AppSite, server: Server, ini: string): Promise<number> {
  const port = await freeTcpPort();
  const file = site.write(server, "php.ini", `display_errors = 0\n${ini}`);
  const command = ["php", "-c", file, "-S", `127.0.0.1:${port}`, "-t", `${sources}/php`];
  return await site.start(server, port, command, { PHP_CLI_SERVER_WORKERS: "4" });
}

async function assertRefused(visit: ReturnType<Visitor["visit"]>): Promise<void> {
  const { status, cookies } = await visit;
  assert.deepEqual({ status, cookies }, { status: 503, cookies: [] });
}

test("with php-prepend.php, a sidecar that dies means 503 and no new cookie", { skip }, (t) =>
  withSite(t, "sidecars", "socket", async (site) => {
    const server = site.servers[0] as Server;
    const visitors: Visitor[] = [];
    for (const blocks of [[prepend], [onThePort, prepend]]) {
      const visitor = new Visitor([await serve(site, server, phpIni(site, server, ...blocks))]);
      assert.equal(await visitor.read("/?login=bob"), "bob 0");
      assert.equal(await visitor.read("/?logout"), "nobody 0");
      assert.equal(await visitor.read("/?login=ada"), "ada 0");
      visitors.push(visitor);
    }
    // This request passes the check, and starts its session only when the sidecar is gone.
    const gate = createServer().listen(0, "127.0.0.1");
    t.after(() => gate.close());
    await once(gate, "listening");
    const slow = (visitors[0] as Visitor).visit(`/?wait=${(gate.address() as AddressInfo).port}`);
    const [waiting] = (await once(gate, "connection")) as [Socket];
    await site.supervisors[0]?.kill();
    waiting.end();
    await assertRefused(slow);
    for (const visitor of visitors) {
      await assertRefused(visitor.visit("/?add", {}));
      assert.equal((await visitor.visit("/")).text, "Service Unavailable\n", "the app did not run");
    }
    await site.supervisors[0]?.recover();
    for (const visitor of visitors) assert.equal(await visitor.read("/"), "ada 0");

    // A real sidecar gives these answers only for moments, so a stand-in takes its place.
    let loading = 1;
    const answer = (command: string): string => {
      if (command.includes("INFO")) return `$11\r\nloading:${loading}\r\n\r\n`;
      if (command.includes("EXISTS")) return "-TRYAGAIN nothing was done\r\n";
      return command.includes("\nGET") ? "$-1\r\n" : "+OK\r\n";
    };
    const standIn = createServer((php) => php.on("data", (data) => php.write(answer(`${data}`))));
    const socket = `${server.home}/stand-in.sock`;
    t.after(() => standIn.close());
    await once(standIn.listen(socket), "listening");
    const port = await serve(site, server, phpIni(site, { ...server, socket }, prepend));
    const visitor = new Visitor([port], visitors[0]?.jar);
    assert.equal((await visitor.visit("/")).text, "Service Unavailable\n");
    loading = 0;
    await assertRefused(visitor.visit("/"));
  }),
);
