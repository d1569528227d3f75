/** Each row of the manual's table for HTTPS, on the stack's real server behind the shipped nginx file. */
import { strict as assert } from "node:assert";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { type TestContext, test } from "node:test";
import { connect } from "node:tls";
import { procedure } from "../../support/procedures.ts";
import { freeTcpPort } from "../../support/processes/free-port.ts";
import { NginxProcess, withoutNginx } from "../../support/processes/nginx-process.ts";
import { blockOf } from "../servers/stacks.ts";
import { build } from "./app-builds.ts";
import { type AppSite, type Server, unlessWanted, withSite } from "./app-site.ts";
import { linkModules, startNode } from "./express-app.ts";
import { oauth2Proxy } from "./logouts/redis-stacks.ts";
import { beside, shippedNginx } from "./ordinary-use/running-shop.ts";
import { type Guide, manual, type Shop } from "./shops/shop.ts";
import * as shops from "./shops/stack-shops.ts";
import { Visitor } from "./visitor.ts";

/** The first code in each cell of a row, or "" if the cell has none. */
interface Settings {
  readonly cookie: string;
  readonly proxy: string;
}

const { text } = procedure("config/manual/load-balancers.md", "HTTPS in the app", [0, 0]);
const rows = new Map(
  Array.from(text.matchAll(/^\| (.*) \| (.*) \| (.*) \|$/gm), ([, name = "", ...cells]) => {
    const [cookie = "", proxy = ""] = cells.map((cell) => /`(.*?)`/.exec(cell)?.[1]);
    return [name, { cookie, proxy }] as const;
  }).slice(2),
);

interface Stack extends Pick<Shop, "name" | "prepare"> {
  readonly row: string;
  start(site: AppSite, server: Server, settings: Settings): Promise<number>;
  /** Returns the cookies that a login sets, and checks the session on each server. */
  logIn(visitor: Visitor): Promise<readonly string[]>;
  /** Its page `/scheme` shows the scheme that the app would put into a link. */
  readonly showsScheme?: boolean;
}

/** A shop that gets the settings by an edit of the guide's code with this text. */
function shop(
  row: string,
  base: Shop,
  marker: string,
  edit: (code: string, settings: Settings) => string,
): Stack {
  return {
    ...base,
    row,
    showsScheme: !base.name.startsWith("Go"),
    start(site, server, settings) {
      const guide: Guide = (page, ...texts) => {
        const code = manual(site, server)(page, ...texts) ?? "";
        return texts.includes(marker) ? edit(code, settings) : code;
      };
      return base.start(site, server, guide);
    },
    async logIn(visitor) {
      const { cookies } = await visitor.visit("/login?user=ada");
      assert.deepEqual(await visitor.readOnAll("/me"), ["ada", "ada"]);
      return cookies;
    },
  };
}

const appended = (code: string, { cookie, proxy }: Settings) => `${code}\n${cookie}\n${proxy}\n`;

/** The app of a guide for Node, which counts visits. */
function counter(row: string, edit: (code: string, settings: Settings) => string): Stack {
  return {
    name: row,
    row,
    start(site, server, settings) {
      const code = blockOf("config/manual/node-frameworks.md", `"sessioncast/${row.toLowerCase()}"`)
        .replace("port: 3000", 'port: process.env.PORT, host: "127.0.0.1"')
        .replace("3000", 'process.env.PORT, "127.0.0.1"');
      return startScript(site, server, edit(code, settings));
    },
    async logIn(visitor) {
      const { cookies } = await visitor.visit("/");
      assert.deepEqual(await visitor.readOnAll("/"), ["visit 2", "visit 3"]);
      return cookies;
    },
  };
}

function startScript(site: AppSite, server: Server, code: string): Promise<number> {
  const file = site.write(server, "app.mjs", code);
  linkModules(
    server,
    "express",
    "express-session",
    "fastify",
    "@fastify",
    "koa",
    "koa-session",
    "hono",
    "@hono",
  );
  return startNode(site, server, file);
}

const express = counter("Express", (code, { cookie, proxy }) =>
  code.replace("app.use(", `${proxy};\n$&`).replace("saveUninitialized: false", `$&, ${cookie}`),
);

const hono: Stack = {
  name: "Hono",
  row: "Next.js, SvelteKit, Hono",
  start(site, server) {
    const serve = `import { serve } from "@hono/node-server";
      serve({ fetch: app.fetch, port: Number(process.env.PORT), hostname: "127.0.0.1" });`;
    return startScript(
      site,
      server,
      blockOf("config/manual/web-frameworks.md", "new Hono") + serve,
    );
  },
  async logIn(visitor) {
    const { cookies } = await visitor.visit("/login", { user: "ada" });
    assert.deepEqual(await visitor.readOnAll("/"), ["ada", "ada"]);
    return cookies;
  },
};

const oauth2 = oauth2Proxy("1h");

const stacks: readonly Stack[] = [
  express,
  counter("Fastify", (code, { cookie, proxy }) =>
    code
      .replace("fastify()", `fastify({ ${proxy} })`)
      .replace('cookie: { secure: "auto" }', cookie || "$&"),
  ),
  counter("Koa", (code, { cookie, proxy }) =>
    code.replace("app.use(", `${proxy};\n$&`).replace("SessioncastStore()", `$&, ${cookie}`),
  ),
  hono,
  shop("PHP", shops.php(0), "auto_prepend_file = ", appended),
  shop("Laravel", shops.laravel, "SESSION_DRIVER", appended),
  shop("Django", shops.django, "SESSION_ENGINE", appended),
  shop("Flask", shops.flask(), "should_set_storage", (code, settings) =>
    appended(`${code}from werkzeug.middleware.proxy_fix import ProxyFix`, settings),
  ),
  shop("Rails", shops.rails, ":redis_store", (code, { cookie }) =>
    cookie ? code.replace("expire_after:", `${cookie}, $&`) : code,
  ),
  shop("scs", shops.scs, "goredisstore", appended),
  shop("gorilla", shops.gorilla, "NewRediStore", appended),
  shop("Spring Boot", shops.springMvc, "redis.host", appended),
  shop("Spring Boot", shops.webFlux, "redis.host", appended),
  shop("Tomcat", shops.tomcat(), "<Manager", appended),
  {
    ...oauth2,
    row: "oauth2-proxy",
    start: (site, server) => oauth2.start(site, server),
    async logIn(visitor) {
      const { text } = await visitor.visit("/oauth2/start");
      assert.match(text, /redirect_uri=https%3A/);
      const [, state] = /state=([^&"]*)/.exec(text) ?? [];
      const { cookies } = await visitor.visit(`/oauth2/callback?code=ada&state=${state}`);
      assert.deepEqual(await visitor.readOnAll("/oauth2/auth"), [202, 202]);
      return cookies;
    },
  },
];

test("each row of the table for HTTPS has a stack", () => {
  assert.deepEqual([...rows.keys()], [...new Set(stacks.map(({ row }) => row))]);
});

/** Puts the shipped file with HTTPS in front of the apps. Returns a port that leads to it through TLS. */
async function behindHttps(t: TestContext, ports: readonly number[]): Promise<number> {
  const directory = mkdtempSync(join(tmpdir(), "sessioncast-https-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const request =
    "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=shop.test -keyout shop.key -out shop.pem";
  execFileSync("openssl", request.split(" "), { cwd: directory, stdio: "pipe" });
  // nginx runs without rights.
  for (const path of [directory, join(directory, "shop.key")]) chmodSync(path, 0o755);
  const port = await freeTcpPort();
  const addresses = ports.map((each) => `127.0.0.1:${each}`);
  const nginx = await NginxProcess.start(shippedNginx, addresses, (file) =>
    file
      .replaceAll("#https ", "")
      .replace("listen 443", `listen 127.0.0.1:${port}`)
      .replaceAll(/\/etc\/ssl\/\w+/g, directory)
      // Some app servers trust the headers of 127.0.0.1 alone, where a real balancer is not.
      .replace("proxy_pass ", "proxy_bind 127.0.0.2; $&"),
  );
  t.after(() => nginx.close());
  const tls = {
    port,
    host: "127.0.0.1",
    servername: "shop.test",
    ca: readFileSync(join(directory, "shop.pem")),
  };
  const tunnel = createServer((browser) => pipeline(browser, connect(tls), browser, () => {}));
  t.after(() => void tunnel.close());
  await once(tunnel.listen(0, "127.0.0.1"), "listening");
  return (tunnel.address() as AddressInfo).port;
}

for (const stack of stacks) {
  const skip = withoutNginx() || (stack !== express && unlessWanted);
  test(`${stack.name} behind HTTPS`, { skip }, async (t) => {
    const missing = build(["openssl", "version"]) ?? stack.prepare?.();
    if (missing !== undefined) return t.skip(missing);
    const settings = rows.get(stack.row) ?? assert.fail();
    await withSite(t, "sidecars", "socket", async (site) => {
      const visit = async (ports: readonly number[]) => {
        const front = await behindHttps(t, ports);
        const visitor = new Visitor([front, front]);
        const cookies = await stack.logIn(visitor);
        const isSecure =
          cookies.length > 0 && cookies.every((each) => /; *secure(;|$)/i.test(each));
        return { isSecure, scheme: stack.showsScheme ? await visitor.read("/scheme") : "https" };
      };
      const ports = await Promise.all(
        site.servers.map((each) => stack.start(site, each, settings)),
      );
      assert.deepEqual(await visit(ports), { isSecure: true, scheme: "https" });
      if (settings.cookie === "" && settings.proxy === "") return;
      // The control shows that the row is needed.
      const plain = await stack.start(site, beside(site, 0, "plain"), { cookie: "", proxy: "" });
      const scheme = stack.showsScheme && settings.proxy !== "" ? "http" : "https";
      assert.deepEqual(await visit([plain]), { isSecure: false, scheme });
    });
  });
}
