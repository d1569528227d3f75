/** What a page costs: its requests to the sidecar and its waits for peers, as seen at the socket. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { createCookie } from "react-router";
import type { StoreOptions } from "../../../src/adapters/engine/store-options.ts";
import { SessioncastStorage } from "../../../src/adapters/react-router.ts";
import { tapSocket } from "../../support/client/socket-tap.ts";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import {
  act,
  type Framework,
  onExpress,
  onFastify,
  onKoa,
  type Routes,
} from "../../support/frameworks/framework-sites.ts";
import { servePages, webFrameworks } from "../../support/frameworks/web-sites.ts";
import { virtualSidecars } from "../../support/replica/virtual-service.ts";

type Costs = Record<"view" | "save" | "login" | "logout", string[]>;

/** It commits only after a change, and its cookie lasts longer than `limits.keptPastEndMs`. */
const onReactRouter: Framework = {
  name: "React Router",
  cookieName: "__session",
  openStore(options) {
    const cookie = createCookie("__session", { secrets: ["of the test"], maxAge: 86_400 });
    const storage = new SessioncastStorage({ ...options, cookie, prefix: "" } as never);
    return Object.assign(storage, { close: () => storage.client.close() });
  },
  serve: (t, store) =>
    servePages(t, async (path, request, headers) => {
      const storage = store as unknown as SessioncastStorage;
      const session = await storage.getSession(request.headers.get("Cookie"));
      const [, action, name = "", value] = path.split("/");
      if (action === "signin") await storage.regenerateSession(session);
      if (action === "signin") session.set("user", name);
      if (action === "put") session.set(name, value);
      const finish = action === "logout" ? storage.destroySession : storage.commitSession;
      if (action !== "show") headers.set("Set-Cookie", await finish(session));
      return {};
    }),
};

const common = { save: ["load", "set and wait"], logout: ["load", "end and wait"] };
const ofWeb: Costs = { ...common, view: ["load"], login: ["load", "replace and wait"] };
const touching = { ...common, view: ["load", "touch"] };
const table: (readonly [Framework, Costs])[] = [
  [onExpress, { ...touching, login: ["load", "end", "replace and wait"] }],
  [onFastify, { ...touching, login: ["load", "replace", "set and wait"] }],
  [onKoa, { ...touching, login: ["load", "replace", "set and wait"] }],
  ...webFrameworks.map(
    (each) => [each.name === onReactRouter.name ? onReactRouter : each, ofWeb] as const,
  ),
];

const owner = (session: object) => Object(session).user;
const variants: Record<string, StoreOptions> = {
  "no option": {},
  owner: { owner },
  loginGraceMs: { loginGraceMs: 30_000 },
};

/** `/signin/<user>` leaves the save to the framework, whereas the login of `act` asks for one. */
const routes: Routes = async (path, session, gate) => {
  const [, action, user] = path.split("/");
  if (action !== "signin") return act(path, session, gate);
  if (session.login) await session.login({ user });
  else await session.regenerate().then(() => Object.assign(session.data(), { user }));
  return {};
};

async function open(t: TestContext, framework: Framework, options: StoreOptions) {
  const { sockets, pass } = await virtualSidecars(t);
  const { path, requests } = await tapSocket(t, sockets[0] ?? "");
  const store = framework.openStore({ socket: path, timeoutMs: 60_000, ...options });
  t.after(() => store.close());
  const { origin } = await framework.serve(t, store, { routes, rolling: framework !== onExpress });
  const jar = new CookieJar();
  await jar.visit(`${origin}/put/cart/book`);
  async function costOf(page: string, browser = jar): Promise<string[]> {
    // Just after a renewal, a view would skip its own.
    pass(5_000);
    requests.length = 0;
    assert.equal((await browser.visit(origin + page)).status, 200);
    // This shows what the store has sent without waiting for it.
    await store.client.ping();
    return requests.slice(0, -1);
  }
  return { jar, costOf };
}

for (const [framework, costs] of table) {
  for (const [variant, options] of Object.entries(variants)) {
    test(`${framework.name} with ${variant}: each page sends only its requests`, async (t) => {
      const { jar, costOf } = await open(t, framework, options);
      const guest = jar.copy();
      assert.deepEqual(await costOf("/signin/ada"), costs.login, "a guest's login");
      assert.deepEqual(await costOf("/show", guest), ["load"], "a replaced cookie");
      assert.deepEqual(await costOf("/show"), costs.view, "a view");
      assert.deepEqual(await costOf("/put/cart/lamp"), costs.save, "a save");
      assert.deepEqual(await costOf("/signin/bob"), costs.login, "a user's login");
      const user = jar.copy();
      // Neither of these reads the marks of imports.
      assert.deepEqual(await costOf("/logout"), costs.logout, "a logout");
      assert.deepEqual(await costOf("/show", user), ["load"], "a dead cookie");
    });
  }
}

for (const [framework, costs] of table.filter(([, costs]) => costs !== ofWeb)) {
  test(`${framework.name}: a login that awaits its one save costs no more`, async (t) => {
    const { costOf } = await open(t, framework, { owner });
    assert.deepEqual(await costOf("/login/ada"), costs.login);
  });
}
