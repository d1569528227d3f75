/** Tomcat with Redisson's session manager, lock and rate limiter, all of which are Lua scripts. */
import { strict as assert } from "node:assert";
import { eventually } from "../../support/until.ts";
import { buildJava, startJava } from "./app-builds.ts";
import { type AppSite, appTest } from "./app-site.ts";
import { inParallel, Visitor } from "./visitor.ts";

const prepare = () => buildJava("redisson");

function startTomcats(site: AppSite, readMode: string): Promise<number[]> {
  const starts = site.servers.map((server) => {
    const manager = site.snippet(server, "tomcat", "<Manager");
    const settings = site.snippet(server, "tomcat", "singleServerConfig");
    // tomcat.test.ts has the valve. This test shows that Redisson's own messages arrive.
    const context = `<Context>${manager.replace(/<Valve.*/, "").replace('"REDIS"', `"${readMode}"`)}</Context>`;
    site.write(server, "shop/META-INF/context.xml", context);
    site.write(server, "redisson.yaml", settings);
    return startJava(site, server, "redisson");
  });
  return Promise.all(starts);
}

/**
 * Redisson keeps an ended session for a minute, beside a set of the Tomcats that have dropped it. A
 * request that comes before a Tomcat is in the set can load the session into its memory again.
 */
async function bothHaveEnded(site: AppSite, id: string | undefined): Promise<void> {
  for (const { index } of site.servers) {
    const client = await site.connect(index);
    const count = () => client.ask("SCARD", `redisson:tomcat_notified_nodes:${id}`);
    await eventually(async () => (await count()) === ":2", "both Tomcats have dropped the session");
    client.close();
  }
}

for (const readMode of ["REDIS", "MEMORY"]) {
  appTest(`Tomcat with Redisson, reading from ${readMode}`, "port", prepare, async (site) => {
    const ports = await startTomcats(site, readMode);
    /** From MEMORY a server shows a change only when a message has told it. */
    const shows = async (read: () => Promise<unknown[]>, text: string): Promise<void> => {
      if (readMode === "REDIS") return assert.deepEqual(await read(), [text, text]);
      await eventually(async () => (await read()).every((page) => page === text), text);
    };
    const visitors = Array.from({ length: 10 }, () => new Visitor(ports));
    for (const [user, visitor] of visitors.entries()) {
      const me = () => visitor.readOnAll("/me");
      for (const items of ["1", "2"]) {
        assert.equal(await visitor.read("/add"), items);
        await shows(me, `null ${items}`);
      }
      const readStolen = visitor.steal();
      assert.equal(await visitor.read(`/login?user=${user}`), "welcome");
      await shows(me, `${user} 2`);
      await shows(() => readStolen("/me"), "nobody");
    }
    const admin = new Visitor(ports);
    const tickets = new Set<unknown>();
    const drawTickets = () =>
      inParallel([...visitors, ...visitors], async () => {
        tickets.add(Number(await admin.read("/ticket")));
      });
    await drawTickets();
    for (const _ of [1, 2]) assert.deepEqual(await admin.readOnAll("/limited"), ["true", "true"]);

    await admin.readOnAll("/add");
    // Each server sees the change of the other again, so both have connected and subscribed.
    await site.restart(async () => {
      const pages = [...(await admin.readOnAll("/add")), ...(await admin.readOnAll("/add"))];
      return pages.every((page, index) => page === String(Number(pages[0]) + index));
    });
    await drawTickets();
    assert.deepEqual(tickets, new Set(Array.from({ length: 40 }, (_, index) => index + 1)));
    assert.deepEqual(await admin.readOnAll("/limited"), ["true", "false"]);
    for (const [user, visitor] of visitors.entries()) {
      assert.equal(await visitor.read("/add"), "3");
      await shows(() => visitor.readOnAll("/me"), `${user} 3`);
      const readStolen = visitor.steal();
      const id = visitor.jar.value("JSESSIONID");
      assert.equal(await visitor.read("/logout"), "bye");
      await bothHaveEnded(site, id);
      assert.deepEqual(await readStolen("/me"), ["nobody", "nobody"]);
    }
  });
}
