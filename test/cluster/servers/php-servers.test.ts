/** The short form of `under-traffic.test.ts`: one user, who visits between the steps. */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { withoutServers } from "../../support/servers/booted-server.ts";
import { type Audience, maintenance, mishaps, restart } from "./mishaps.ts";
import { installApps, installByHand, User, withLogs, withServers } from "./server-site.ts";
import { fpm, php, phpIni } from "./stacks.ts";

const skip = withoutServers() || (php.prepare() ?? false);

test("a PHP site outlives what happens to one of its servers", { skip }, (t) =>
  withServers(t, {}, async (site) => {
    await installByHand(site, "/opt/checkout");
    await installApps(site, php);
    // No timeout may stand in for what is tested, or strike on a slow machine.
    const patient = `sed -i s/read_timeout=7/read_timeout=3600/ ${phpIni}; systemctl restart ${fpm}
      printf 'SESSIONCAST_GOSSIP_DISCOVERY_MS=1h\\nSIDECAR_WATCHDOG_SEC=3\\n' >> /etc/sessioncast/environment`;
    await Promise.all(site.servers.map((server) => server.run(patient)));
    const user = await User.logIn(site);
    const browse = async () => {
      for (const _ of site.servers) assert.notEqual(await user.visit("POST"), "504", "it hangs");
      for (const _ of site.servers) assert.equal(await user.visit("GET"), "ok");
      assert(!user.wasLoggedOut);
    };
    const step = (work: () => Promise<unknown>) => work().then(browse);
    const audience: Audience = { planned: step, sudden: step, browse };
    const all = { ...mishaps, "the only running server restarts": maintenance };
    for (const [name, mishap] of Object.entries(all)) {
      await t.test(name, (row) => withLogs(row, site, () => step(() => mishap(site, audience))));
    }
    await t.test("a socket unit that is disabled for a rollback stays off", async () => {
      const [, server] = site.servers;
      await step(() => server.run(`systemctl disable --now sessioncast.socket; ${restart}`));
      await assert.rejects(server.run("systemctl is-active sessioncast.socket"), /inactive/);
    });
  }),
);
