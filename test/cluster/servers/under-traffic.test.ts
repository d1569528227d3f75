/** The built .deb on two booted servers, installed by the manual's command lines, under traffic. */
import { strict as assert } from "node:assert";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { previousRelease, type Release } from "../../support/releases.ts";
import { type BootedServer, withoutServers } from "../../support/servers/booted-server.ts";
import { built } from "../redis-apps/app-builds.ts";
import { buildDeb, releaseWithDeb } from "./deb.ts";
import {
  crash,
  type Mishap,
  maintenance,
  mishaps,
  restart,
  rollingReboot,
  rollingRestart,
} from "./mishaps.ts";
import {
  installApps,
  installByHand,
  installRelease,
  type ServerSite,
  serving,
  User,
  withLogs,
  withServers,
} from "./server-site.ts";
import { blockOf, express, fpm, pastedPhp, php, type Stack, spring } from "./stacks.ts";
import { Traffic } from "./traffic.ts";

const skip = !process.env.TEST_APPS && "TEST_APPS=1 runs whole apps";
const ownPackages = join(built, "packages");
const manual = "config/manual/deploying.md";

/** Returns the folders that the servers see below `/opt`. There, `previous` is the release to upgrade from. */
function prepare(stack: Stack, older: Release) {
  // These tests run only on request, so what is missing fails them.
  assert.equal(withoutServers() || stack.prepare(), undefined);
  if (!existsSync(ownPackages)) buildDeb(ownPackages);
  return { packages: ownPackages, previous: releaseWithDeb(older) };
}

/** Runs the manual's block that has this text. The servers have no ssh, and nobody answers apt. */
function follow(server: BootedServer, text: string, options: string): Promise<string> {
  const lines = blockOf(manual, text).replace("--redis-socket", options);
  server.write("/etc/apt/apt.conf.d/yes", 'APT::Get::Assume-Yes "true";');
  return server.run(`cp /opt/packages/*.deb .; scp() { :; }\n${lines}`);
}

/** Installs the package of the older release as its manual says. A disk is added later. */
async function installPreviousPackage({ servers }: ServerSite, options: string): Promise<void> {
  const [first, second] = servers;
  const setup = `apt install -y /opt/previous/*.deb; sessioncast setup --app-user www-data ${options}`;
  await first.run(`${setup} --no-disk`);
  second.write("/srv/join", readFileSync(`${first.root}/etc/sessioncast/join`), 0o600);
  await second.run(`${setup} --join /srv/join`);
}

async function installPackage(site: ServerSite, options: string, ofFirst = ""): Promise<void> {
  const [first, second] = site.servers;
  await follow(first, "scp ", `${options} ${ofFirst}`);
  second.write(
    await second.run("echo ~/join"),
    readFileSync(`${first.root}/etc/sessioncast/join`),
    0o600,
  );
  await follow(second, "--join", options);
}

function moveTo(program: RegExp, move: (server: BootedServer) => Promise<unknown>): Mishap {
  return async ({ servers }, audience) => {
    for (const server of servers) {
      await audience.planned(() => move(server));
      const pid = "$(systemctl show --value --property MainPID sessioncast)";
      assert.match(await server.run(`ps -o args= ${pid}`), program);
    }
  };
}

const packaged = /^\/usr\/lib\/sessioncast\//;
const releases = {
  "the upgrade from the last release": moveTo(packaged, (server) =>
    server.run(
      "apt install -y /opt/packages/*.deb; /usr/bin/sessioncast setup; rm /usr/local/bin/sessioncast",
    ),
  ),
  "the next package": moveTo(packaged, (server) =>
    server.run("apt reinstall -y /opt/packages/*.deb"),
  ),
  "the rollback": moveTo(/\/usr\/local\/bin\/sessioncast/, (server) =>
    server.run(`${installRelease("/opt/previous")}; systemctl reenable sessioncast.socket sessioncast
      ${restart}; apt remove -y sessioncast`),
  ),
  "a reboot after the rollback": rollingReboot,
};

function installDeb(folder: string, version: RegExp, before = ":"): Mishap {
  return moveTo(packaged, async (server) => {
    await server.run(`${before}; apt install -y --allow-downgrades ${folder}/*.deb`);
    assert.match(JSON.parse(await server.run("sessioncast stats --json")).version, version);
  });
}

const toThisPackage = installDeb("/opt/packages", /^[\d.]+$/);
const toPreviousPackage = installDeb("/opt/previous", /\+/, "sessioncast drain");
const packages = {
  "the upgrade": toThisPackage,
  "the rollback": toPreviousPackage,
  "a reboot after the rollback": rollingReboot,
  "the upgrade again, and a disk": async (site, audience) => {
    await toThisPackage(site, audience);
    await moveTo(packaged, (server) => server.run("sessioncast setup --disk"))(site, audience);
  },
  "the rollback with a disk": toPreviousPackage,
  "the only running server restarts from that disk": maintenance,
} satisfies Record<string, Mishap>;

/** PHP whose page `/?grow` adds 7 MiB to the session. */
const growingPhp: Stack = {
  ...pastedPhp,
  async install(server) {
    await pastedPhp.install(server);
    const grow = `if (isset($_GET["grow"])) $_SESSION["large"] = random_bytes(7 << 20);`;
    await server.run(`echo '${grow}' >> /srv/index.php; systemctl restart ${fpm}`);
  },
};

/** The moves between packages, beside one user with a large session. */
function packagesWithLargeSession(): Record<string, Mishap> {
  let admin: User | undefined;
  const thenAdminSaves =
    (move: Mishap): Mishap =>
    async (site, audience) => {
      await move(site, audience);
      if (admin === undefined) {
        admin = await User.logIn(site);
        await admin.load("GET", "/?grow");
      }
      // The first page shows what was saved before the move, and the later ones what is saved now.
      for (let page = 0; page < 5; page++) assert.equal(await admin.visit("GET"), "ok");
    };
  return {
    "the upgrade": thenAdminSaves(toThisPackage),
    "the rollback": thenAdminSaves(toPreviousPackage),
    "the upgrade again": thenAdminSaves(packages["the upgrade again, and a disk"]),
    "the rollback with a disk": thenAdminSaves(toPreviousPackage),
    "a restart from that disk": thenAdminSaves(maintenance),
    "the last upgrade": thenAdminSaves(toThisPackage),
  };
}

/** Restarts the Express app with the package `sessioncast` of this folder. */
async function deployStore(server: BootedServer, folder: string): Promise<void> {
  await server.run(`ln -sfn ${folder} /srv/node_modules/sessioncast; systemctl restart shop`);
  await serving(server);
}

const expressWithOldStore: Stack = {
  ...express,
  install: (server) => express.install(server).then(() => deployStore(server, "/opt/previous")),
};

/** The README's app does not finish its requests when it stops, so they may fail. */
function deployOn(index: 0 | 1, folder: string): Mishap {
  return ({ servers }, audience) => audience.sudden(() => deployStore(servers[index], folder));
}

/** The manual's order: the sidecars and then the apps, and the reverse for the rollback. */
const packagesAndStores = {
  "the upgrade of the sidecars": toThisPackage,
  "the new store beside the old one": deployOn(0, "/opt/checkout"),
  "the new store on both servers": deployOn(1, "/opt/checkout"),
  "the old store beside the new one": deployOn(0, "/opt/previous"),
  "the old store on both servers": deployOn(1, "/opt/previous"),
  "the rollback of the sidecars": toPreviousPackage,
};

async function goThrough(t: TestContext, site: ServerSite, rows: Readonly<Record<string, Mishap>>) {
  const traffic = new Traffic();
  await traffic.start(site);
  for (const [name, mishap] of Object.entries(rows)) {
    await t.test(name, (row) =>
      withLogs(row, site, async () => {
        await mishap(site, traffic);
        await traffic.browse();
        const { faults, figures } = traffic.report();
        row.diagnostic(figures);
        assert.deepEqual(faults, []);
      }),
    );
  }
  await traffic.end();
}

function siteTest(
  name: string,
  stack: Stack,
  install: (site: ServerSite) => Promise<void>,
  rows: Readonly<Record<string, Mishap>>,
  { hasOlderNginxFile = false } = {},
): void {
  test(`${stack.name} ${name}`, { skip }, (t) => {
    const shared = prepare(stack, previousRelease);
    const work = async (site: ServerSite) => {
      await withLogs(t, site, () => install(site).then(() => installApps(site, stack)));
      await goThrough(t, site, rows);
    };
    return withServers(t, shared, work, hasOlderNginxFile ? shared.previous : undefined);
  });
}

const table = {
  "two rolling restarts": rollingRestart,
  ...mishaps,
  "the sidecar crashes": crash,
  "a rolling reboot": rollingReboot,
};

siteTest("with multicast", php, (site) => installPackage(site, php.option, "--no-disk"), table);
for (const stack of [php, express, spring]) {
  const install = (site: ServerSite) =>
    installPackage(site, `${stack.option} --disk`, "--peers app-1,app-2");
  const rows = { ...table, "the only running server restarts": maintenance };
  siteTest("with listed peers and disks", stack, install, rows);
  siteTest("between releases", stack, (site) => installByHand(site, "/opt/previous"), releases);
}
const fromPackage = (site: ServerSite) => installPreviousPackage(site, php.option);
siteTest("between packages", pastedPhp, fromPackage, packages, { hasOlderNginxFile: true });
siteTest(
  "between packages, with a session of 7 MiB",
  growingPhp,
  fromPackage,
  packagesWithLargeSession(),
  { hasOlderNginxFile: true },
);
siteTest(
  "between packages",
  expressWithOldStore,
  (site) => installPreviousPackage(site, express.option),
  packagesAndStores,
  { hasOlderNginxFile: true },
);
