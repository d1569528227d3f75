/** Random logins on two nodes, for every store. The frameworks' own stores are the control. */
import { type TestContext, test } from "node:test";
import fastifySession from "@fastify/session";
import { MemoryStore } from "express-session";
import { maxAge } from "../../support/frameworks/framework-shop.ts";
import {
  type FrameworkStore,
  frameworks,
  onExpress,
  type Site,
} from "../../support/frameworks/framework-sites.ts";
import {
  checkLogins,
  graceMs,
  loginRoutes,
  owner,
  prefix,
  rareStories,
  rollingNode,
  seeds,
  type TwoApps,
} from "../../support/frameworks/login-model.ts";
import { AuditingStore, HashingStore } from "../../support/frameworks/subclasses.ts";
import { webFrameworks } from "../../support/frameworks/web-sites.ts";
import { virtualSidecars } from "../../support/replica/virtual-service.ts";

const koaSessions = new Map<string, object>();
const ownStores: Readonly<Record<string, object>> = {
  "express-session": new MemoryStore(),
  "@fastify/session": new fastifySession.MemoryStore(),
  "koa-session": {
    get: (id: string) => koaSessions.get(id),
    set: (id: string, values: object) => koaSessions.set(id, values),
    destroy: (id: string) => koaSessions.delete(id),
  },
};

/** These use `owner` through the same code as another store, so one run is enough. */
const variants = ["@fastify/session 11.1", "Hono"];

async function check(t: TestContext, stores: FrameworkStore[], apps: Omit<TwoApps, "sites">) {
  const { framework, kind } = apps;
  const sites: Site[] = [];
  for (const [node, store] of stores.entries()) {
    const routes = loginRoutes(framework, store, kind);
    sites.push(await framework.serve(t, store, { maxAge, rolling: node === rollingNode, routes }));
  }
  // The control checks only the model, whose part without our rules is small.
  const chosen = kind === "its own store" ? seeds.slice(0, seeds.length / 2) : seeds;
  for (const seed of chosen) await checkLogins({ ...apps, sites }, seed);
  for (const steps of rareStories) await checkLogins({ ...apps, sites }, 0, steps);
}

for (const framework of [...frameworks, ...webFrameworks]) {
  for (const [kind, loginGraceMs] of [
    ["with owner", 0],
    ["with owner", graceMs],
    ["without owner", 0],
  ] as const) {
    if (kind === "without owner" && variants.includes(framework.name)) continue;
    const name = `${framework.name} ${kind}${loginGraceMs ? " and a grace period" : ""}`;
    test(`${name}: every cookie reads what the model of logins says`, async (t) => {
      const { sockets, pass } = await virtualSidecars(t);
      const options = {
        timeoutMs: 60_000,
        prefix,
        ...(kind === "with owner" && { owner }),
        ...(loginGraceMs > 0 && { loginGraceMs }),
      };
      const stores = sockets.map((socket) => framework.openStore({ socket, ...options }));
      t.after(() => Promise.all(stores.map((store) => store.close())));
      await check(t, stores, { framework, kind, loginGraceMs, pass });
    });
  }

  const own = ownStores[framework.name];
  if (own === undefined) continue;
  test(`${framework.name}: without our rules, the model describes its own store`, async (t) => {
    const store = Object.assign(own as FrameworkStore, { consistent: (plain: unknown) => plain });
    await check(t, [store, store], { framework, kind: "its own store", pass() {} });
  });
}

// The store cannot link ids that a subclass renames, which leaves the rules of a plain store.
for (const [Store, kind] of [
  [AuditingStore, "without owner"],
  [HashingStore, "its own store"],
] as const) {
  test(`express-session with ${Store.name}: the model of logins holds`, async (t) => {
    const { sockets, pass } = await virtualSidecars(t);
    const stores = sockets.map((socket) => new Store({ socket, timeoutMs: 60_000 }));
    t.after(() => Promise.all(stores.map((store) => store.close())));
    await check(t, stores, { framework: onExpress, kind, pass });
  });
}
