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
  const destroy = t.mock.method(here.service, "destroy");
  const replace = t.mock.method(here.service, "replace");
  const hasEnded = () =>
    destroy.mock.calls.some((call) => call.arguments[0] === session.id) ||
    replace.mock.calls.some((call) => call.arguments[3].oldId === session.id);
  const visit = async (path: string, init?: RequestInit) => {
    const { status } = await there.jar.visit(here.site.origin + path, init);
    assert.equal(status, 200);
  };
  return { hasEnded, visit };
}

for (const framework of frameworks) {
  const { name } = framework;

  test(`${name}: a logout destroys the cookie's session, even if it has not arrived yet [slow]`, async (t) => {
    const { hasEnded, visit } = await loggedIn(t, framework);
    const headers = { "content-type": "application/json" };
    await visit("/logout", { method: "POST", headers, body: '{"everywhere":false}' });
    assert(hasEnded());
  });

  test(`${name}: a login destroys the cookie's session, even if it has not arrived yet [slow]`, async (t) => {
    const { hasEnded, visit } = await loggedIn(t, framework);
    await visit("/login/bob");
    assert(hasEnded());
  });

  test(`${name}: other requests leave a session that has not arrived, and a later logout destroys it [slow]`, async (t) => {
    const { hasEnded, visit } = await loggedIn(t, framework);
    await visit("/put/cart/book");
    await visit("/put/cart/lamp");
    assert(!hasEnded());
    await visit("/logout");
    assert(hasEnded());
  });
}
