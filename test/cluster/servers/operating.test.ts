/** The manual's procedures for a running site, among users who log in and out. */
import { strict as assert } from "node:assert";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { codeIn, procedure } from "../../support/procedures.ts";
import type { BootedServer } from "../../support/servers/booted-server.ts";
import { mainPid } from "./fleet.ts";
import {
  applySettings,
  connectPhp,
  joinCluster,
  ManualSite,
  onRequest,
  outputOf,
  prints,
  settingsFile,
  stopSidecar,
  writeSetting,
} from "./manual-site.ts";
import { recovered } from "./mishaps.ts";
import { User } from "./server-site.ts";
import { fpm } from "./stacks.ts";

const restarts = procedure("config/manual/operating.md", "Restarts", [0, 0]);
const stopping = procedure("config/manual/operating.md", "Stop a sidecar", [0, 0]);
const adding = procedure("config/manual/operating.md", "Add a server", [0, 0]);
const removing = procedure("config/manual/operating.md", "Remove a server", [0, 0]);
const logOutAll = procedure("config/manual/operating.md", "Log everybody out", [1, 0]);
const emptying = procedure("config/manual/migrating-from-redis.md", "Empty the sidecars", [0, 4]);
const rotation = procedure("config/manual/network-and-keys.md", "Changing keys", [0, 3]);
const unicast = procedure("config/manual/network-and-keys.md", "Without multicast", [1, 3]);

async function setEverywhere(servers: readonly BootedServer[], name: string, value?: string) {
  for (const server of servers) {
    await writeSetting(server, name, value);
    await server.run(applySettings);
  }
}

async function isHealthy(servers: readonly BootedServer[]): Promise<void> {
  const peers = new RegExp(`^peers +${servers.length - 1} up`, "m");
  for (const server of servers) {
    await prints(server, "sessioncast stats", peers);
    assert.doesNotMatch(
      await outputOf(server, "sessioncast doctor"),
      /nodes_missing|members_unreachable/,
    );
  }
}

async function stopAndDisable(site: ManualSite, server: BootedServer): Promise<void> {
  await site.takeOut(server);
  await server.run(`${codeIn(stopping.text, "sessioncast drain")}; ${stopSidecar}`);
  await staysStopped(server);
  await server.run(codeIn(stopping.text, "disable"));
}

async function staysStopped(server: BootedServer): Promise<void> {
  await outputOf(server, "sessioncast doctor; curl -s localhost:3000");
  const state = await outputOf(server, "systemctl is-active sessioncast");
  assert.equal(state, "inactive", "no connection starts the sidecar");
}

async function usesMulticast(servers: readonly BootedServer[]): Promise<boolean[]> {
  const groups = await Promise.all(servers.map((server) => server.run("ip -4 maddress")));
  return groups.map((each) => /inet +239\./.test(each));
}

async function reboot(server: BootedServer): Promise<void> {
  await server.shutDown();
  await server.boot();
  await server.until("systemctl is-system-running | grep -E 'running|degraded'");
}

/** `afterStep` runs when all servers have loaded the key file of that step. */
async function rotateKey(servers: readonly BootedServer[], afterStep: () => Promise<unknown>) {
  const [first = assert.fail(), ...others] = servers;
  const keys = "sessioncast keys";
  const [old = ""] = /\b[0-9a-f]{8}\b/.exec(await first.run(keys)) ?? [];
  let fresh = "";
  for (const step of rotation.steps) {
    const command = codeIn(step, "keygen").replace("1a2b3c4d", fresh).replace("5e6f7a8b", old);
    const isProposed = new RegExp(command.replaceAll(" ", "\\s+"));
    await prints(first, keys, isProposed);
    const said = await first.run(command);
    fresh ||= /\b[0-9a-f]{8}\b/.exec(said)?.[0] ?? "";
    for (const server of servers) {
      if (server !== first)
        await first.run(`scp -p /etc/sessioncast/key ${server.name}:/etc/sessioncast/`);
      const loaded = await server.run(codeIn(rotation.text, "reload"));
      if (server === others.at(-1)) continue;
      // Until a node has rewritten its session files, it shows the old key as in use.
      const [, uses = assert.fail(loaded)] = /^uses (\w+)/.exec(loaded) ?? [];
      await prints(first, keys, new RegExp(`${server.name} +\\w+ +${uses}`));
      assert.doesNotMatch(await outputOf(first, keys), /keygen\s+--/, "no step is safe halfway");
    }
    await afterStep();
  }
  await prints(first, keys, new RegExp(`all use ${fresh} and hold no other`));
}

test("sidecars are restarted and stopped, and get a new key, among users", onRequest, async (t) => {
  const site = await ManualSite.open(t);
  const { first, second, servers } = site;

  await site.unnoticed("Restarts", async () => {
    for (const server of servers) {
      const pid = await server.run(`echo ${mainPid}`);
      await server.run(`${codeIn(restarts.text, "systemctl")}\nsessioncast health --ready`);
      assert.notEqual(await server.run(`echo ${mainPid}`), pid, "the sidecar is a new one");
    }
  });

  await site.unnoticed("a mistake in the settings stops no sidecar", async () => {
    await writeSetting(first, "GOSIP_PORT", "1");
    await assert.rejects(first.run(applySettings), /E_CONFIG_KEY/);
    await first.run("systemctl is-active sessioncast");
    await writeSetting(first, "GOSIP_PORT");
  });

  await site.unnoticed("Stop a sidecar", async () => {
    await stopAndDisable(site, second);
    await site.browse();
    await reboot(second);
    await staysStopped(second);
    await second.run(codeIn(stopping.text, "enable"));
    await site.putIn(second);
    await isHealthy(servers);
  });

  await site.unnoticed("Changing keys", () => rotateKey(servers, () => site.browse()));
});

test("servers are added and removed among users", onRequest, async (t) => {
  const site = await ManualSite.open(t);
  const { first, second, spare, servers } = site;

  await site.unnoticed("from multicast to unicast", async () => {
    for (const server of servers) await writeSetting(server, "GOSSIP_PEERS", "app-1,app-2");
    for (const server of servers) {
      await setEverywhere([server], "GOSSIP_MODE", codeIn(unicast.text, "unicast"));
      await site.browse();
    }
    assert.deepEqual(await usesMulticast(servers), [false, false]);
    await isHealthy(servers);
  });

  const all = [first, second, spare];
  await site.unnoticed("Add a server", async () => {
    await second.run(
      `${codeIn(adding.text, "sessioncast setup")}; scp -p ${codeIn(adding.text, "/join")} app-3:`,
    );
    await joinCluster(spare);
    await connectPhp(spare);
    await site.putIn(spare);
    await setEverywhere(all, "GOSSIP_NODES_EXPECTED", "3");
    for (const server of all)
      await server.run(`${codeIn(adding.text, "setup --")} app-1,app-2,app-3`);
    await isHealthy(all);
  });

  await site.unnoticed("Remove a server", async () => {
    const secrets = await first.run("grep -Eo '[0-9a-f]{64}' /etc/sessioncast/key");
    const copies = () =>
      outputOf(first, `grep -rlsF '${secrets}' /etc /var /root /run /srv /tmp --exclude-dir dpkg`);
    assert.match(await copies(), /\/join$/m);
    const disk = await first.run(`sed -n s/^SESSIONCAST_SESSIONS_DIRECTORY=//p ${settingsFile}`);
    const sessionFiles = () => outputOf(first, `find '${disk}' -type f 2>/dev/null`);
    assert.notEqual(await sessionFiles(), "");
    await stopAndDisable(site, first);
    await site.browse();
    for (const server of [second, spare]) await writeSetting(server, "GOSSIP_PEERS", "app-2,app-3");
    await setEverywhere([second, spare], "GOSSIP_NODES_EXPECTED", "2");
    await first.run(`rm -r ${codeIn(removing.text, "/etc/")} ${codeIn(removing.text, "/var/")}`);
    await reboot(first);
    assert.equal(await copies(), "");
    assert.equal(await sessionFiles(), "", "no session stays on the disk");
    assert.equal(await first.run("ss -Hlnu"), "");
    await isHealthy([second, spare]);
  });

  await site.unnoticed("from unicast to multicast", async () => {
    for (const server of [second, spare]) {
      await setEverywhere([server], "GOSSIP_MODE", "multicast");
      await site.browse();
    }
    await setEverywhere([second, spare], "GOSSIP_PEERS");
    assert.deepEqual(await usesMulticast([second, spare]), [true, true]);
    await isHealthy([second, spare]);
  });
});

/** Imports a session of connect-redis with a prefix of the app's own, and returns the command that reads it. */
async function importSession({ first, balancer }: ManualSite): Promise<string> {
  const session = JSON.stringify({ cookie: { originalMaxAge: null }, user: "ada" });
  await balancer.run(`redis-cli SET myapp:imported '${session}' EX 3600`);
  await first.run(
    "sessioncast import redis://app-4:6379 --match 'myapp:*' --redis-socket /run/sessioncast/redis.sock",
  );
  return `cd /opt/checkout; node --input-type=module -e '
    import { SessioncastStore } from "sessioncast/express";
    console.log((await new SessioncastStore({ prefix: "myapp:" }).get("imported"))?.user ?? "nobody");
    process.exit();'`;
}

const emptyDisk = codeIn(emptying.steps[1] ?? "", "find");

/** Takes the steps on the servers that are on. `emptyStore` is the third. */
async function emptySidecars(site: ManualSite, emptyStore?: () => Promise<unknown>) {
  const servers = site.servers.filter(({ isOn }) => isOn);
  for (const server of servers) await server.run(`systemctl stop ${fpm}`);
  for (const server of servers) await server.run(stopSidecar);
  for (const server of servers) await server.run(emptyDisk);
  await emptyStore?.();
  for (const server of servers) await server.run("systemctl start sessioncast");
  for (const server of servers) await server.run(`systemctl start ${fpm}`);
}

/** The second server is down during the steps. A boot starts its sidecar, so its disk is emptied from outside. */
async function emptyWithoutSecond(site: ManualSite, { includesIt }: { includesIt: boolean }) {
  const { second, servers } = site;
  await second.shutDown();
  await emptySidecars(site);
  if (includesIt) execFileSync("sh", ["-ec", emptyDisk.replaceAll(" /", ` ${second.root}/`)]);
  await recovered(await second.boot());
  for (const server of servers) await prints(server, "sessioncast peers", /up +the same/);
}

test("after a leak, neither the old key nor any session works", onRequest, async (t) => {
  const site = await ManualSite.open(t);
  const { first, spare, balancer, servers } = site;
  await balancer.run("systemd-run redis-server --protected-mode no --save ''");
  await balancer.until("redis-cli PING");
  const afterSteps = async (steps: () => Promise<unknown>) => {
    const users = await Promise.all(Array.from({ length: 20 }, () => User.logIn(site)));
    await steps();
    await Promise.all(servers.map(recovered));
    const pages = [...users, ...users].map((user) => user.load("GET", "/?peek", true));
    const seen = [...new Set(await Promise.all(pages))];
    await User.logIn(site);
    return seen;
  };

  await t.test("a server that was given away with its join file cannot join", async () => {
    await first.run("scp -p /etc/sessioncast/join app-3:");
    await rotateKey(servers, async () => {});
    await spare.run("dpkg --install ./*.deb");
    await assert.rejects(spare.run("sessioncast setup --join ~/join --timeout 5s"), /E_NO_PEER/);
    await prints(first, "sessioncast stats --all", /wrong_key +[1-9]/);
    await spare.run(stopSidecar);
  });

  await t.test("Log everybody out, with disks and an imported session", async () => {
    const read = await importSession(site);
    assert.equal(await first.run(read), "ada");
    const logOut = () => first.run(`echo yes | ${logOutAll.shellBlocks[0]}`);
    assert.deepEqual(await afterSteps(logOut), ["out"]);
    for (const server of servers) assert.equal(await server.run(read), "nobody");
  });

  await t.test("Empty the sidecars, with a server that is down", async () => {
    const seen = (includesIt: boolean) =>
      afterSteps(() => emptyWithoutSecond(site, { includesIt }));
    assert.deepEqual(await seen(false), ["in"], "without its disk");
    assert.deepEqual(await seen(true), ["out"]);
  });

  await t.test("Empty the sidecars, with a backing store", async () => {
    await setEverywhere(servers, "BACKING_URL", "redis://app-4:6379");
    const cluster = await first.run(`sed -n s/^SESSIONCAST_CLUSTER=//p ${settingsFile}`);
    const keys = codeIn(emptying.steps[2] ?? "", "sc:").replace("CLUSTER", cluster);
    assert.deepEqual(await afterSteps(() => emptySidecars(site)), ["in"], "without step 3");
    const emptyStore = () =>
      balancer.run(`redis-cli --scan --pattern '${keys}' | xargs redis-cli UNLINK`);
    assert.deepEqual(await afterSteps(() => emptySidecars(site, emptyStore)), ["out"]);
    assert.equal(await balancer.run("redis-cli EXISTS myapp:imported"), "1");
  });
});
