/** Sa-Token in Spring Boot, whose keys are those of a user, and so are used again after a logout. */
import { strict as assert } from "node:assert";
import { eventually } from "../../support/until.ts";
import { buildJava, startJava } from "./app-builds.ts";
import { appTest } from "./app-site.ts";
import { Visitor } from "./visitor.ts";

const both = (text: string) => [text, text];
const prepare = () => buildJava("sa-token");

appTest("Sa-Token", "port", prepare, async (site) => {
  const starts = site.servers.map((server) => {
    site.write(
      server,
      "application.properties",
      site.snippet(server, "spring-boot", "redis.database"),
    );
    return startJava(site, server, "sa-token", "sa-token.is-concurrent=false");
  });
  const ports = await Promise.all(starts);
  const admin = new Visitor(ports);
  assert.equal(await admin.read("/store"), "SaTokenDaoForRedisTemplate");
  const logIn = async (user: string) => {
    const visitor = new Visitor(ports);
    assert.equal(await visitor.read(`/login?user=${user}`), user);
    assert.deepEqual(await visitor.readOnAll("/me"), both(user));
    return visitor;
  };
  const visitors: Visitor[] = [];
  for (let user = 0; user < 10; user++) visitors.push(await logIn(`user-${user}`));
  for (const visitor of visitors) assert.deepEqual(await visitor.readOnAll("/add"), ["1", "2"]);
  const code = await admin.read("/code?seconds=3600");

  await site.restart(async () => (await admin.readOnAll("/online")).join() === "10,10");
  assert.deepEqual(await admin.readOnAll(`/check?code=${code}`), both("valid"));
  for (const [user, visitor] of visitors.entries()) {
    assert.deepEqual(await visitor.readOnAll("/add"), ["3", "4"]);
    const daysLeft = Number(await visitor.read("/timeout")) / 86_400;
    assert(daysLeft > 29 && daysLeft <= 30, "a save keeps the time to live");
    const readStolen = visitor.steal();
    await visitor.read("/logout");
    assert.deepEqual(await readStolen("/me"), both("nobody"));
    const again = await logIn(`user-${user}`);
    assert.deepEqual(await again.readOnAll("/add"), ["1", "2"]);
    const elsewhere = await logIn(`user-${user}`);
    assert.deepEqual(await again.readOnAll("/me"), both("replaced"));
    await admin.read(`/kick?user=user-${user}`);
    assert.deepEqual(await elsewhere.readOnAll("/me"), both("kicked out"));
  }
  assert.deepEqual(await admin.readOnAll("/online"), both("0"));
  const brief = await admin.read("/code?seconds=1");
  const isOver = async () => (await admin.readOnAll(`/check?code=${brief}`)).join() === "null,null";
  await eventually(isOver, "a brief code ends");
});
