/**
 * Spring's indexed repository does not delete a session at a logout, but gives it a TTL of five
 * minutes. No setting shortens that, so this test takes that long.
 */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { eventually } from "../../support/until.ts";
import { unlessWanted, withSite } from "./app-site.ts";
import { logIn, prepareSpring, startSpring, submit, toLogin } from "./spring-app.ts";
import { Visitor } from "./visitor.ts";

test("Spring's indexed logout holds if a sidecar returns after its TTL", {
  skip: unlessWanted,
}, async (t) => {
  const missing = prepareSpring();
  if (missing !== undefined) return t.skip(missing);
  await withSite(t, "sidecars with disks", "port", async (site) => {
    const [first = assert.fail(), second = assert.fail()] = site.servers;
    const [stays = assert.fail(), away = assert.fail()] = site.cluster.nodes;
    const ports = [await startSpring(site, first, "indexed")];
    const bystander = await logIn(ports, "grace");
    const user = await logIn(ports, "ada");
    const key = `spring:session:sessions:${await user.read("/open/id")}`;
    const stolen = user.jar.copy();
    await site.cluster.converged();
    await away.kill();
    await submit(user, "/logout");

    const client = await site.connect(0);
    t.after(() => client.close());
    const secondsLeft = async () => Number(String(await client.ask("TTL", key)).slice(1));
    assert((await secondsLeft()) > 0, "the logout has not deleted the key");
    // `eventually` gives up after a minute, so it follows the TTL in steps.
    for (let seconds = 270; seconds > 0; seconds -= 30) {
      await eventually(async () => (await secondsLeft()) <= seconds, `${seconds} s are left`);
    }
    await eventually(async () => (await secondsLeft()) === -2, "the key has expired");
    const isSwept = async () => {
      const keys = (await (await stays.client()).list()).sessions;
      return (await stays.stats()).sessions.count === keys.length;
    };
    await eventually(isSwept, "the node holds no expired record");

    await away.start();
    await site.cluster.converged();
    const both = [...ports, await startSpring(site, second, "indexed")];
    assert.deepEqual(await new Visitor(both, bystander.jar).readOnAll("/me"), ["grace", "grace"]);
    assert.deepEqual(await new Visitor(both, stolen).steal()("/me"), toLogin);
  });
});
