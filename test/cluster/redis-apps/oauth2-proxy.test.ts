/** oauth2-proxy, which refreshes the tokens of a session under a lock made of Lua scripts. */
import { strict as assert } from "node:assert";
import { eventually } from "../../support/until.ts";
import { appTest } from "./app-site.ts";
import { logInAtProxy, prepareProxy, startProvider, startProxy } from "./oauth2-proxy-app.ts";
import { Visitor } from "./visitor.ts";

appTest("oauth2-proxy", "socket", prepareProxy, async (site) => {
  const { issuer, seen } = await startProvider();
  const starts = site.servers.map((server) => startProxy(site, server, issuer));
  const ports = await Promise.all(starts);
  const users = Array.from({ length: 10 }, (_, index) => ({
    name: `user-${index}`,
    visitor: new Visitor(ports),
  }));
  for (const { name, visitor } of users) await logInAtProxy(visitor, name);
  /** Each user sends parallel requests to both servers until its tokens are refreshed. */
  const stayOverRefresh = async (): Promise<void> => {
    seen.refreshed.length = 0;
    for (const { name, visitor } of users) {
      const pages: unknown[] = [];
      await eventually(async () => {
        pages.push(...(await Promise.all([1, 2, 3, 4].map(() => visitor.read("/")))));
        return seen.refreshed.includes(name);
      }, `the tokens of ${name} are refreshed`);
      assert.deepEqual(new Set(pages), new Set(["Authenticated"]));
    }
  };
  await stayOverRefresh();
  const admin = new Visitor(ports);
  await site.restart(async () => (await admin.readOnAll("/ready")).join() === "OK,OK");
  await stayOverRefresh();
  assert.equal(seen.refused, 0, "no refresh token was used twice");
  for (const { visitor } of users) {
    const readStolen = visitor.steal();
    await visitor.visit("/oauth2/sign_out");
    assert.deepEqual(await readStolen("/oauth2/auth"), [401, 401]);
  }
});
