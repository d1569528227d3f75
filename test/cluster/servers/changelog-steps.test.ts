/** The changelog's steps for servers that have followed advice which was taken back. */
import { strict as assert } from "node:assert";
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { codeIn, procedure } from "../../support/procedures.ts";
import type { BootedServer } from "../../support/servers/booted-server.ts";
import { build, built } from "../redis-apps/app-builds.ts";
import {
  applySettings,
  bootServers,
  installSidecars,
  ManualSite,
  onRequest,
  outputOf,
  prints,
  stopSidecar,
  writeSetting,
} from "./manual-site.ts";
import { recovered } from "./mishaps.ts";
import { User } from "./server-site.ts";
import { blockOf, fpm } from "./stacks.ts";

/** Returns the row that begins with these words. */
function rowFor(beginning: string): { readonly condition: string; readonly step: string } {
  const rows = readFileSync("CHANGELOG.md", "utf8").split("\n");
  const row = rows.find((each) => each.startsWith(`| ${beginning}`));
  const [condition = "", step = ""] =
    row?.split(" | ") ?? assert.fail(`the changelog has a row for: ${beginning}`);
  return { condition, step };
}

const stepFor = (beginning: string) => rowFor(beginning).step;

/** Returns the name of a setting's variable, without its prefix. */
const variableOf = (setting: string) => setting.replace(/\.|(?=[A-Z])/g, "_").toUpperCase();

test("a server that waited for NTP boots without it after the step", onRequest, async (t) => {
  const site = await ManualSite.open(t);
  const { second } = site;
  const waiter = "systemd-time-wait-sync";
  for (const unit of [`${waiter}.service`, "time-sync.target"])
    second.write(`/etc/systemd/system/${unit}`, readFileSync(`/usr/lib/systemd/system/${unit}`));
  // The real program would ask this host's kernel, and the unit skips containers.
  second.write(
    `/etc/systemd/system/${waiter}.service.d/unreachable.conf`,
    "[Unit]\nConditionCapability=\n[Service]\nExecStart=\nExecStart=sleep infinity\n",
  );
  const reboot = () => second.shutDown().then(() => second.boot());
  await site.takeOut(second);
  await site.unnoticed("the step frees a boot that hangs, and the next one", async () => {
    await second.run(`systemctl enable ${waiter}`);
    await reboot();
    await second.until(`systemctl list-jobs | grep '${waiter}.*running'`);
    await site.browse();
    const jobs = await second.run("systemctl list-jobs");
    for (const unit of ["sessioncast", fpm, "nginx"])
      assert.match(jobs, new RegExp(` ${unit}.service +start +waiting`));
    await second.run(codeIn(stepFor(`enabled \`${waiter}\``), "systemctl"));
    await prints(second, `systemctl is-active sessioncast ${fpm} nginx`, /^(active\n?){3}$/);
    await recovered(await reboot());
    await site.putIn(second);
  });
});

test("settings that were advised are taken back among users", onRequest, async (t) => {
  const site = await ManualSite.open(t);
  const { first, second, servers } = site;
  const setInTurn = async (setting: string, value: string) => {
    for (const server of servers) {
      await writeSetting(server, variableOf(setting), value);
      await server.run(applySettings);
    }
  };

  const minimum = rowFor("set `gossip.nodesMin` to 2");
  const nodesMin = codeIn(minimum.condition, "gossip.");
  await setInTurn(nodesMin, "2");
  await second.run(stopSidecar);
  await prints(first, "curl -sI localhost:3000", /^HTTP\S+ 503/);
  await second.run("systemctl start sessioncast");
  // The second server still has the old minimum while the first restarts, so pages may fail.
  const users = await Promise.all(Array.from({ length: 10 }, () => User.logIn(site)));
  await setInTurn(nodesMin, /back to (\d+)/.exec(minimum.step)?.[1] ?? assert.fail(minimum.step));
  for (const user of users) assert.equal(await user.load("GET", "/?peek"), "in");
  await site.unnoticed("with the new minimum, either sidecar may stop", async () => {
    for (const server of servers) {
      await site.takeOut(server);
      await server.run(stopSidecar);
      await site.browse();
      await server.run("systemctl start sessioncast");
      await site.putIn(server);
    }
  });

  await site.unnoticed("without the rule for ASP.NET Core, its keys can be rewritten", async () => {
    const { condition, step } = rowFor("added `pool`");
    const [, rule, length] =
      /\(`(\w+=)` and (\d+) `\?`\)/.exec(condition) ?? assert.fail(condition);
    const rewritten = (server: BootedServer, prefix: string) => {
      const key = prefix + randomUUID();
      return server.run(`printf 'SET ${key} old\\nDEL ${key}\\nSET ${key} new\\nEXISTS ${key}\\n' |
        redis-cli -s /run/sessioncast/redis.sock | tail -n 1`);
    };
    const kept = (prefix: string) => Promise.all(servers.map((each) => rewritten(each, prefix)));
    const [rules, tickets] = [codeIn(step, "local."), codeIn(condition, "AuthSessionStore")];
    await setInTurn(rules, `never=shop:*,${rule}${"?".repeat(Number(length))}`);
    assert.deepEqual(await kept(tickets), ["0", "0"], "before the step");
    await setInTurn(rules, "never=shop:*");
    assert.deepEqual(await kept(tickets), ["1", "1"]);
    assert.deepEqual(await kept("shop:"), ["0", "0"], "the other entry still holds");
  });
});

/** Runs a script as the app's user does after a new login. */
function asShop(server: BootedServer, script: string): Promise<string> {
  server.write(
    "/srv/script",
    `export HOME=/home/shop PATH=$PATH:/opt/pm2/node_modules/.bin; cd /srv/shop\n${script}`,
  );
  return server.run("setpriv --reuid shop --regid shop --init-groups sh -e /srv/script");
}

test("two hosts under PM2 share their sessions after the step", onRequest, async (t) => {
  const pm2 = join(built, "pm2");
  build(["npm", "install", "--no-audit", "--no-fund", "--prefix", pm2, "pm2@7.0.4"]);
  const servers = await bootServers(t, 2, { pm2 });
  const [first = assert.fail()] = servers;
  const [oldLines] = procedure("config/manual/supervisors.md", "PM2", [1, 0]).shellBlocks;
  for (const server of servers) {
    server.write("/srv/shop/app.mjs", blockOf("README.md", "app.listen"));
    await server.run(`useradd --user-group --create-home shop; mkdir /srv/shop/node_modules; cd /srv/shop/node_modules
      ln -s /opt/checkout sessioncast; ln -s /opt/checkout/node_modules/express* .; chown shop ..`);
    await asShop(server, `${oldLines}SESSION_SECRET=test pm2 start app.mjs --name shop; pm2 save`);
    await prints(server, "curl -s localhost:3000", /^visit 1$/);
  }
  const visits = "curl -s -H 'Host: shop' -b none app-1:3000 app-2:3000 app-1:3000 app-2:3000";
  assert.equal(await outputOf(first, visits), "visit 1".repeat(4));

  const step = stepFor("used our lines for PM2");
  await installSidecars(servers, () => "--app-user shop");
  for (const server of servers) {
    await asShop(
      server,
      `${codeIn(step, "pm2 delete").replace("NAME", "shop-sessions")}
      rm ~/.local/state/sessioncast/*/${codeIn(step, "claim")}; ${codeIn(step, "pm2 update")}`,
    );
    // An old sidecar that PM2 still runs would claim the project again, but perhaps only later.
    const names = JSON.parse(await asShop(server, "pm2 jlist")).map(
      ({ name }: { name: string }) => name,
    );
    assert.deepEqual(names, ["shop"]);
    await prints(server, "curl -s localhost:3000", /^visit 1$/);
  }
  assert.equal(await outputOf(first, visits), "visit 1visit 2visit 3visit 4");
});
