/** A logout on a node where the session of the browser has yet to arrive, with real frameworks. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { openShop } from "../../support/frameworks/framework-shop.ts";
import { type Framework, frameworks } from "../../support/frameworks/framework-sites.ts";

const everything = { prefix: "", owner: undefined, limit: 9, cursor: "" };

/** A browser that has logged in on one node, and what it makes another one end. */
async function loggedIn(t: TestContext, framework: Framework) {
  const [there, here] = [await openShop(t, framework), await openShop(t, framework)];
  await there.visit("/login/ada");
  const [session] = there.service.list(everything).sessions;
  assert(session !== undefined);
  const ended: string[] = [];
  const { service } = here;
  const destroy = service.destroy.bind(service);
  service.destroy = (id) => {
    ended.push(id);
    return destroy(id);
  };
  const visit = async (path: string, init?: RequestInit) => {
    const { status } = await there.jar.visit(here.site.origin + path, init);
    assert.equal(status, 200);
  };
  return { id: session.id, ended, visit };
}

for (const framework of frameworks) {
  const { name } = framework;

  test(`${name}: a logout destroys the cookie's session, even if it has not arrived yet [slow]`, async (t) => {
    const { id, ended, visit } = await loggedIn(t, framework);
    const headers = { "content-type": "application/json" };
    await visit("/logout", { method: "POST", headers, body: '{"everywhere":false}' });
    assert(ended.includes(id));
  });

  test(`${name}: a login destroys the cookie's session, even if it has not arrived yet [slow]`, async (t) => {
    const { id, ended, visit } = await loggedIn(t, framework);
    await visit("/login/bob");
    assert(ended.includes(id));
  });

  test(`${name}: other requests leave a session that has not arrived, and a later logout destroys it [slow]`, async (t) => {
    const { id, ended, visit } = await loggedIn(t, framework);
    await visit("/put/cart/book");
    await visit("/put/cart/lamp");
    assert.equal(ended.length, 0);
    await visit("/logout");
    assert(ended.includes(id));
  });
}
