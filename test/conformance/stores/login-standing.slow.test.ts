/** A session that gets a new id is evicted no sooner than it would have been under the old one. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import { frameworks } from "../../support/frameworks/framework-sites.ts";
import { webFrameworks } from "../../support/frameworks/web-sites.ts";
import { virtualSidecars } from "../../support/replica/virtual-service.ts";

const room = 50;
const owner = ({ user }: { user?: string }) => user;

for (const framework of [...frameworks, ...webFrameworks]) {
  test(`${framework.name}: a crawler does not evict a visitor who has just logged in`, async (t) => {
    const { sockets, pass, cluster } = await virtualSidecars(t, { countMax: room });
    const store = framework.openStore({ socket: sockets[0], timeoutMs: 60_000, owner });
    t.after(() => store.close());
    const { origin } = await framework.serve(t, store);
    const jar = new CookieJar();
    await jar.visit(`${origin}/put/cart/book`);
    pass(2_000);
    await jar.visit(`${origin}/login/ada/now`);
    await new CookieJar().visit(`${origin}/login/bot`);
    await jar.visit(`${origin}/put/cart/lamp`);
    const [id = ""] = cluster.nodes[0]?.replica.store.live.ids("", "", "ada") ?? [];
    // A node that joins, or restarts from its disk, has only the record to go by.
    assert(cluster.nodes[1]?.replica.store.peek(id)?.hasReturned);
    for (let at = 0; at < 2 * room; at++) await store.client.create(`crawled-${at}`, { at });
    pass(10);
    for (const { replica } of cluster.nodes) {
      const held = (user: string) => [...replica.store.live.ids("", "", user)].length;
      assert.deepEqual([held("ada"), held("bot")], [1, 0]);
    }
    assert.deepEqual((await jar.visit(`${origin}/show`)).body, { cart: "lamp", user: "ada" });
  });
}
