/** Finished apps do not notice a restart while something holds the sockets, as systemd does. */
import { test } from "node:test";
import { browseThroughRestarts } from "./active-users.ts";
import { unlessWanted, withSite } from "./app-site.ts";
import { express } from "./express-app.ts";
import { phpMyAdmin } from "./phpmyadmin-app.ts";
import { tomcat } from "./tomcat-app.ts";

const plan = { rollingRestarts: 3, thinkMs: 500 };

for (const [name, app] of Object.entries({ phpMyAdmin, Tomcat: tomcat, Express: express })) {
  test(`the users of ${name} notice no restart`, { skip: unlessWanted }, async (t) => {
    const missing = app.prepare();
    if (missing !== undefined) return t.skip(missing);
    await withSite(t, "held sidecars", app.way, (site) =>
      browseThroughRestarts(t, site, app, plan),
    );
  });
}
