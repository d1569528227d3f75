/** What the guide for Rails says about a planned restart of the sidecars. */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { codeIn, procedure } from "../../support/procedures.ts";
import { type Server, unlessWanted as skip, withSite } from "./app-site.ts";
import { plainPages } from "./logouts/scenario.ts";
import { rails } from "./shops/stack-shops.ts";
import { Visitor } from "./visitor.ts";

const { text } = procedure("config/manual/stacks/others.md", "Rails", [0, 0]);

const cacheStore = ({ socket }: Server) => `
  Rails.application.config.cache_store = :redis_cache_store, { url: "unix://${socket}" }
  Rails.application.config.${codeIn(text, ":cache_store")}`;

for (const usesCache of [false, true]) {
  const name = usesCache ? "users out of Rails' cache store" : "nobody out of the guide's store";
  test(`a restart of the sidecars logs ${name}`, { skip }, async (t) => {
    const missing = rails.prepare?.();
    if (missing !== undefined) return t.skip(missing);
    await withSite(t, "held sidecars", "socket", async (site) => {
      const start = (server: Server) =>
        rails.start(site, server, usesCache ? () => cacheStore(server) : undefined);
      const ports = await Promise.all(site.servers.map(start));
      const users = Array.from({ length: 6 }, () => new Visitor(ports));
      for (const user of users) {
        await plainPages.logIn(user, "ada");
        assert.deepEqual(await user.readOnAll("/me"), ["ada", "ada"]);
      }
      for (const supervisor of site.supervisors) await supervisor.restart();
      const pages = new Set<string | number>();
      for (const user of users) {
        await user.readOnAll("/put?key=cart");
        pages.add(await user.read("/me"));
      }
      assert.equal(pages.has("nobody"), usesCache);
      assert(usesCache || pages.size === 1, `${[...pages]}`);
    });
  });
}

test("after a change from the cache store, users log in only once more", { skip }, async (t) => {
  const missing = rails.prepare?.();
  if (missing !== undefined) return t.skip(missing);
  await withSite(t, "held sidecars", "socket", async (site) => {
    const { servers } = site;
    const startOld = (server: Server) => rails.start(site, server, () => cacheStore(server));
    const before = new Visitor(await Promise.all(servers.map(startOld)));
    await plainPages.logIn(before, "ada");
    assert.deepEqual(await before.readOnAll("/me"), ["ada", "ada"]);
    for (const server of servers) await site.stopApp(server);
    const ports = await Promise.all(servers.map((server) => rails.start(site, server)));
    const user = new Visitor(ports, before.jar);
    assert.deepEqual(await user.readOnAll("/me"), ["nobody", "nobody"]);
    await plainPages.logIn(user, "ada");
    for (const supervisor of site.supervisors) await supervisor.restart();
    await user.readOnAll("/put?key=cart");
    assert.deepEqual(await user.readOnAll("/me"), ["ada", "ada"]);
  });
});
