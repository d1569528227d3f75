/** The sessions of PHP with phpredis on the TCP port, in php-fpm behind nginx. */
import { strict as assert } from "node:assert";
import { appTest } from "./app-site.ts";
import { preparePhp, startPhp } from "./php-app.ts";
import { Visitor } from "./visitor.ts";

appTest("php-fpm on the port", "port", preparePhp, async (site) => {
  const ports = await Promise.all(site.servers.map((server) => startPhp(site, server, "port")));
  const visitors = Array.from({ length: 10 }, () => new Visitor(ports));
  for (const [user, visitor] of visitors.entries()) {
    await visitor.read("/");
    assert.equal(await visitor.read(`/?login=user-${user}`), `user-${user} 0`);
  }
  const addInParallel = async (total: number) => {
    for (const [user, visitor] of visitors.entries()) {
      await Promise.all(Array.from({ length: 6 }, () => visitor.read("/?add")));
      const cart = `user-${user} ${total}`;
      assert.deepEqual(await visitor.readOnAll("/"), [cart, cart]);
    }
  };
  await addInParallel(6);
  await site.restart();
  await addInParallel(12);
  for (const visitor of visitors) {
    const readStolen = visitor.steal();
    await visitor.read("/?logout");
    assert.deepEqual(await readStolen("/"), ["nobody 0", "nobody 0"]);
    await visitor.read("/?login=again");
    assert.deepEqual(await visitor.readOnAll("/"), ["again 0", "again 0"]);
  }
});
