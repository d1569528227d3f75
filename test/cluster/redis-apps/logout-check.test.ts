/** The manual's check of a logout says what it promises in each stack, and tells a broken site. */
import { strict as assert } from "node:assert";
import { type TestContext, test } from "node:test";
import { codeIn, procedure } from "../../support/procedures.ts";
import { Machine } from "../../support/processes/machine.ts";
import { type AppSite, type Server, unlessWanted as skip, withSite } from "./app-site.ts";
import { nodeStacks } from "./logouts/node-stacks.ts";
import { oauth2Proxy, redisStacks } from "./logouts/redis-stacks.ts";
import { plainPages, type Stack } from "./logouts/scenario.ts";
import { php } from "./shops/stack-shops.ts";
import { Visitor } from "./visitor.ts";

const section = procedure("config/manual/redis-clients.md", "Check a logout", [1, 3]);

const withoutWhy = /^Skip `why` for (.*), whose/m.exec(section.text)?.[1]?.split(/, | and /) ?? [];

/** The name of the stack, its cookie, a page that shows the user, and what `why` says after the logout. */
const stacks: readonly (readonly [string, string, string, RegExp?])[] = [
  ["Spring Security", "SESSION", "/me"],
  ["Sa-Token", "satoken", "/me"],
  ["Tomcat with a FORM login", "JSESSIONID", "/cart.jsp", /is active/],
  ["PHP", "PHPSESSID", "/"],
  ["Laravel", "laravel-session", "/me"],
  ["Django", "sessionid", "/me"],
  ["Flask with Flask-Login", "session", "/me"],
  ["Rails with Devise", "_session_id", "/me"],
  ["Go with scs", "session", "/me"],
  ["Go with gorilla", "shop", "/me"],
  ["oauth2-proxy", "_oauth2_proxy", "/oauth2/userinfo"],
  ["Better Auth with ioredis", "better-auth.session_token", "/api/auth/get-session"],
  ["Express with Passport and connect-redis", "connect.sid", "/me"],
];
/** The first proxy refreshes no token during the check, since a slow machine would outlast its lock. */
const all = [oauth2Proxy("30m"), ...redisStacks, ...nodeStacks];
const user = /user-1|\bada\b/;

/** Returns a shell on the second server. */
function terminalOf(t: TestContext, site: AppSite): Machine {
  const machine = new Machine(t);
  machine.installCommand();
  machine.write(".curlrc", "silent\nshow-error");
  machine.env.SESSIONCAST_SOCKET = site.nativeSocket(site.servers[1] as Server);
  return machine;
}

/** Takes the three steps, and returns what the two commands print before and after the logout. */
async function check(machine: Machine, stack: Stack, ports: number[], name: string, path: string) {
  const browser = new Visitor(ports.slice(0, 1));
  await stack.logIn(browser, "user-1");
  const COOKIE = browser.jar.value(name) ?? assert.fail(`the app sets the cookie ${name}`);
  const lines = `${section.shellBlocks[0]}`
    .replace("NAME", name)
    .replace("app-2:3000/me", `127.0.0.1:${ports[1]}${path}`)
    .split("\n");
  const print = async (line = "") => {
    const shell = machine.sh("", line, { COOKIE });
    await shell.ended;
    return shell.output;
  };
  const ask = async () => ({ why: await print(lines[0]), page: await print(lines[1]) });
  const before = await ask();
  await stack.logOut(browser);
  return { before, after: await ask() };
}

for (const [name, cookie, path, ended = /was destroyed/] of stacks) {
  test(`the check of a logout passes in ${name}`, { skip }, async (t) => {
    const stack = all.find((each) => each.name === name);
    assert(stack !== undefined);
    const missing = stack.prepare?.();
    if (missing !== undefined) return t.skip(missing);
    const run = async (site: AppSite) => {
      const ports: number[] = [];
      for (const server of site.servers) ports.push(await stack.start(site, server));
      const { before, after } = await check(terminalOf(t, site), stack, ports, cookie, path);
      assert.match(before.page, user);
      assert.doesNotMatch(after.page, user);
      assert.doesNotMatch(after.page, /^curl:/);
      const hidesId = withoutWhy.some((each) => name.includes(each.replace(" sessions", "")));
      assert.match(before.why, hidesId ? /not show the id/ : /is active/);
      if (!hidesId) assert.match(after.why, ended);
    };
    await withSite(t, "sidecars", "socket", run, stack.settings);
  });
}

test("the check of a logout tells a broken site", { skip }, async (t) => {
  const shop = { ...plainPages, ...php(1) };
  const missing = shop.prepare?.();
  if (missing !== undefined) return t.skip(missing);
  await withSite(t, "sidecars", "socket", async (site) => {
    const machine = terminalOf(t, site);
    const onFiles = site.servers.map((server) => shop.start(site, server, () => undefined));
    const unconnected = await check(machine, shop, await Promise.all(onFiles), "PHPSESSID", "/me");
    assert.equal(unconnected.before.page, "nobody");
    assert.match(unconnected.before.why, /no node has heard of/);

    // This shop has a page /logout, which leaves the session as it is.
    const ports = await Promise.all(site.servers.map((server) => shop.start(site, server)));
    const { after } = await check(machine, shop, ports, "PHPSESSID", "/me");
    assert.match(after.page, user);
    assert.match(after.why, /is active/);

    const client = await site.connect(1);
    await client.ask("BLPOP", "jobs", "1");
    client.close();
    const doctor = machine.sh("", codeIn(section.text, "sessioncast doctor"));
    await doctor.ended;
    assert.match(doctor.output, /BLPOP/i);
    // `withSite` fails while a sidecar remembers a refused command.
    await site.supervisors[1]?.restart();
  });
});
