/** Random logins on two nodes, for every store. */
import { test } from "node:test";
import { maxAge } from "../support/frameworks/framework-shop.ts";
import { frameworks } from "../support/frameworks/framework-sites.ts";
import { checkLogins, loginRoutes, owner, seeds } from "../support/frameworks/login-model.ts";
import { webFrameworks } from "../support/frameworks/web-sites.ts";
import { virtualSidecars } from "../support/replica/virtual-service.ts";

for (const framework of [...frameworks, ...webFrameworks]) {
  test(`${framework.name}: every cookie reads what the model of logins allows`, async (t) => {
    const { sockets, pass } = await virtualSidecars(t);
    const origins: string[] = [];
    for (const [node, socket] of sockets.entries()) {
      const store = framework.openStore({ socket, timeoutMs: 60_000, owner, prefix: "shop" });
      t.after(() => store.close());
      const site = { maxAge, rolling: node === 0, routes: loginRoutes(framework, store) };
      origins.push((await framework.serve(t, store, site)).origin);
    }
    for (const seed of seeds) await checkLogins({ framework, origins, pass }, seed);
  });
}
