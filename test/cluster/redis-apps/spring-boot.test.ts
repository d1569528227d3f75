/** Spring Boot with Spring Security and Spring Session, set up by properties alone. */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { runCommand } from "../../support/processes/command-line.ts";
import { eventually } from "../../support/until.ts";
import { type AppSite, appTest, unlessWanted, withSite } from "./app-site.ts";
import {
  logIn,
  logOut,
  prepareSpring,
  type SpringOption,
  startSpring,
  toLogin,
} from "./spring-app.ts";
import { inParallel, Visitor } from "./visitor.ts";

const jedisPoolSize = 8;

function startApps(site: AppSite, ...more: readonly SpringOption[]): Promise<number[]> {
  return Promise.all(site.servers.map((server) => startSpring(site, server, ...more)));
}

/** Jedis finds a dead connection of its pool only by using it, so the check uses several. */
async function areWell(ports: readonly number[]): Promise<boolean> {
  const checks = Array.from({ length: 16 }, () => new Visitor(ports).readOnAll("/actuator/health"));
  return (await Promise.all(checks)).flat().every((page) => /"status":"UP"/.test(String(page)));
}

for (const [client, more] of [
  ["Lettuce", []],
  ["Jedis", ["jedis"]],
] as const) {
  appTest(`Spring Boot with ${client}`, "port", prepareSpring, async (site) => {
    const ports = await startApps(site, ...more);
    assert.equal(await new Visitor(ports).read("/open/client"), `${client}ConnectionFactory`);
    const visitors: Visitor[] = [];
    for (let user = 0; user < 20; user++) visitors.push(await logIn(ports, `user-${user}`));
    const shop = async (...counts: readonly string[]) => {
      for (const [user, visitor] of visitors.entries()) {
        for (const count of counts) assert.equal(await visitor.read("/add"), count);
        assert.equal(await visitor.read("/me"), `user-${user}`);
      }
    };
    await shop("1", "2", "3", "4");
    await site.restart(() => areWell(ports));
    await shop("5", "6", "7", "8");
    for (const visitor of visitors) await logOut(visitor);
  });

  appTest(`Spring Boot with ${client}, indexed`, "port", prepareSpring, async (site) => {
    const ports = await startApps(site, ...more, "indexed");
    const users = Array.from({ length: client === "Lettuce" ? 10_000 : 100 }, (_, at) => `u${at}`);
    const visitors: Visitor[] = [];
    await inParallel(users, async (user, at) => {
      visitors[at] = await logIn(at % 2 === 0 ? ports : ports.toReversed(), user);
    });
    await useIndex(site, ports, "ada");
    await site.restart(() => areWell(ports));
    // The health check may have missed a dead connection, which then fails one request.
    let failuresLeft = client === "Jedis" ? jedisPoolSize : 0;
    await inParallel(visitors, async (visitor, at) => {
      let pages = await visitor.readOnAll("/me");
      while (pages.includes(500) && failuresLeft-- > 0) pages = await visitor.readOnAll("/me");
      assert.deepEqual(pages, [users[at], users[at]]);
    });
    await eventually(() => hearOfNewSessions(ports), "both apps have subscribed again");
    await useIndex(site, ports, "grace");
    assert.doesNotMatch(site.logs, /Unable to publish SessionDestroyedEvent/);
  });
}

for (const more of [[], ["json", "database 3"]] as const) {
  const name = `the commands by owner find and end a user's sessions, with [${more}]`;
  test(name, { skip: unlessWanted }, async (t) => {
    const missing = prepareSpring();
    if (missing !== undefined) return t.skip(missing);
    await withSite(t, "sidecars", "port", async (site) => {
      const ports = await startApps(site, "indexed", ...more);
      const socket = ["--socket", String(site.cluster.nodes[1]?.socket)];
      const run = (...words: string[]) => runCommand([...words, ...socket]);
      const user = "ada@example.org";
      // The second login only marks the first session, which stays until its next request.
      const visitors = [await logIn(ports, user), await logIn(ports.toReversed(), user)];
      const other = await logIn(ports, "bob");
      const { sessions } = JSON.parse(
        (await run("list", "--owner", user, "--json", "--full")).stdout,
      );
      const ids = (sessions as { id: string }[]).map(({ id }) => id.split(":").at(-1));
      assert.equal(ids.length, 2);
      assert(ids.includes(String(await visitors[1]?.read("/open/id"))));
      assert.match((await run("why", "--owner", user)).stdout, / has 2 active sessions/);
      const outcome = await run("logout", user);
      assert.deepEqual(outcome, { code: 0, stdout: "destroyed 2 sessions\n", stderr: "" });
      for (const visitor of visitors) assert.deepEqual(await visitor.readOnAll("/me"), toLogin);
      for (const id of ids)
        await eventually(() => allHeard(ports, "Deleted", id), "both apps hear");
      assert.deepEqual(await other.readOnAll("/me"), ["bob", "bob"]);
      assert.deepEqual(await (await logIn(ports, user)).readOnAll("/me"), [user, user]);
      assert.doesNotMatch(site.logs, /Unable to publish SessionDestroyedEvent/);
    });
  });
}

async function allHeard(ports: readonly number[], event: string, id: unknown): Promise<boolean> {
  const answers = await new Visitor(ports).readOnAll(`/open/heard?event=${event}&id=${id}`);
  return answers.every((answer) => answer === "true");
}

async function hearOfNewSessions(ports: readonly number[]): Promise<boolean> {
  return await allHeard(ports, "Created", await new Visitor(ports).read("/open/id"));
}

/** A user has one session at most, and both apps hear of the beginning and the end of each. */
async function useIndex(site: AppSite, ports: readonly number[], user: string): Promise<void> {
  const heard = (event: string, id: unknown) =>
    eventually(() => allHeard(ports, event, id), `both apps hear that a session was ${event}`);
  const sessions = () => new Visitor(ports).readOnAll(`/open/sessions?user=${user}`);
  await heard("Created", await new Visitor(ports).read("/open/id"));
  const first = await logIn(ports, user);
  assert.deepEqual(await sessions(), ["1", "1"]);
  const second = await logIn(ports.toReversed(), user);
  assert.match(String(await first.read("/me")), /This session has been expired/);
  assert.deepEqual(await second.readOnAll("/me"), [user, user]);
  const id = await second.read("/open/id");
  await logOut(second);
  await heard("Deleted", id);
  assert.deepEqual(await sessions(), ["0", "0"]);
  if (!site.isControl) {
    const stolen = await logIn(ports, user);
    const stolenId = String(await stolen.read("/open/id"));
    const socket = ["--socket", String(site.cluster.nodes[0]?.socket)];
    const [shortId = ""] = (await runCommand(["why", stolenId, ...socket])).stdout.split(" ");
    assert.equal((await runCommand(["destroy", shortId, ...socket])).code, 0);
    assert.deepEqual(await stolen.readOnAll("/me"), toLogin);
    await heard("Deleted", stolenId);
  }
  const idle = await logIn(ports, user);
  const idleId = await idle.read("/brief");
  await eventually(async () => (await sessions()).join() === "0,0", "the session has expired");
  assert.deepEqual(await idle.readOnAll("/me"), toLogin);
  // Among many keys, Redis finds an expired one late unless somebody asks for it.
  const client = await site.connect(0);
  const key = `spring:session:sessions:expires:${idleId}`;
  await eventually(async () => (await client.ask("EXISTS", key)) === ":0", "its key has expired");
  client.close();
  await heard("Expired", idleId);
}
