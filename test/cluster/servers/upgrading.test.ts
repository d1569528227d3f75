/** The manual's procedures for packages, among users who log in and out. */
import { strict as assert } from "node:assert";
import { join } from "node:path";
import { test } from "node:test";
import { readVersion } from "../../../src/daemon/version.ts";
import { codeIn, procedure } from "../../support/procedures.ts";
import { previousRelease } from "../../support/releases.ts";
import type { BootedServer } from "../../support/servers/booted-server.ts";
import { built } from "../redis-apps/app-builds.ts";
import { buildDeb, releaseWithDeb } from "./deb.ts";
import {
  applySettings,
  ManualSite,
  onRequest,
  outputOf,
  prints,
  writeSetting,
} from "./manual-site.ts";
import { installRelease } from "./server-site.ts";
import { fpm } from "./stacks.ts";

const installing = procedure("config/manual/bundle.md", "Install it", [0, 0]);
const onServers = procedure("config/manual/upgrading.md", "On servers", [0, 3]);
const notRestarted = procedure(
  "config/manual/upgrading.md",
  "If the package does not restart the sidecar",
  [0, 0],
);
const rollback = procedure("config/manual/upgrading.md", "Rollback", [0, 4]);
const finding = procedure("config/manual/operating.md", "Find the sidecar and its log", [0, 3]);
const newNode = procedure("config/manual/reference/packages.md", "Updates of Node", [0, 2]);
const removing = procedure("config/manual/reference/packages.md", "Remove a package", [0, 2]);
const byHand = procedure(
  "config/manual/reference/packages.md",
  "Move from an installation by hand",
  [0, 6],
);

const [isPackage = "", findProgram = ""] = finding.steps;
const [, setUp = "", removeOld = "", , reenable = ""] = byHand.steps;
const removePackage = codeIn(removing.text, "apt remove");

const older = `${previousRelease.version}+${previousRelease.commit}`;
const mainPid = "systemctl show -P MainPID sessioncast";

/** Until its release, a checkout has the number of the last one, so apt takes it for the older. */
const install = (folder: string) =>
  `cd ${folder}; ${codeIn(installing.text, "apt install")} --allow-downgrades`;
const installOlder = `cd /opt/previous; ${codeIn(rollback.text, "apt install").replace("OLD", "*")}`;

/** Takes step 3, and returns the version that it shows. */
async function versionOn(server: BootedServer): Promise<string | undefined> {
  const [, , check = ""] = onServers.steps;
  const said = await server.run(`${codeIn(check, "wait")}; ${codeIn(check, "stats")}`);
  return /, version (\S+)/.exec(said)?.[1];
}

async function onEach(site: ManualSite, work: (server: BootedServer) => Promise<unknown>) {
  for (const server of site.servers) await work(server).then(() => site.browse());
}

test("packages are upgraded, rolled back and removed among users", onRequest, async (t) => {
  const revised = join(built, "revised");
  buildDeb(revised, ".", codeIn(newNode.text, "--revision"), "2");
  const site = await ManualSite.open(t, { previous: releaseWithDeb(previousRelease), revised });
  const { first } = site;
  const moveAll = (command: string, version: string) =>
    onEach(site, async (server) => {
      await server.run(command);
      assert.equal(await versionOn(server), version);
    });

  await site.unnoticed("the upgrade", () => moveAll(install("/opt/packages"), readVersion()));

  await site.unnoticed("step 3 shows a rollback that an unknown setting has stopped", async () => {
    await writeSetting(first, "OF_A_LATER_RELEASE", "1");
    assert.match(await first.run(installOlder), /E_CONFIG_KEY.*not restarted/s);
    assert.equal(await versionOn(first), readVersion());
    await writeSetting(first, "OF_A_LATER_RELEASE");
    await first.run(`${codeIn(notRestarted.text, "sessioncast drain")}; ${applySettings}`);
    assert.equal(await versionOn(first), older);
  });

  await site.unnoticed("the rollback", () => moveAll(installOlder, older));

  await site.unnoticed("step 3 shows an upgrade that policy-rc.d has stopped", () =>
    onEach(site, async (server) => {
      await server.run("printf '#!/bin/sh\\nexit 101' | install /dev/stdin /usr/sbin/policy-rc.d");
      assert.match(await server.run(install("/opt/packages")), /policy-rc\.d/);
      assert.equal(await versionOn(server), older);
      await server.run(`rm /usr/sbin/policy-rc.d; sessioncast drain; ${applySettings}`);
      assert.equal(await versionOn(server), readVersion());
    }),
  );

  await site.unnoticed("a higher revision, as for an update of Node", () =>
    onEach(site, async (server) => {
      const pid = await server.run(mainPid);
      await server.run(`cd /opt/revised; ${codeIn(installing.text, "apt install")}`);
      assert.equal(await versionOn(server), readVersion());
      assert.notEqual(await server.run(mainPid), pid);
      assert.match(await server.run(codeIn(onServers.text, "dpkg")), /^Version: .*-2$/m);
    }),
  );

  await site.unnoticed("to an installation by hand", () =>
    onEach(site, async (server) => {
      // Such a server has its own copy of the failover script.
      await server.run(
        `sed -i s,/usr/share/sessioncast,/opt/checkout/config, /etc/php/*/fpm/sessioncast-www.conf`,
      );
      await site.takeOut(server);
      await server.run(`systemctl restart ${fpm}`);
      await site.putIn(server);
      await server.run(`${installRelease("/opt/checkout")}
        ${codeIn(reenable, "reenable")}; ${codeIn(reenable, "restart")}; ${removePackage}`);
      assert.match(await server.run(`ps -o args= $(${mainPid})`), /\/usr\/local\/bin\//);
      assert.doesNotMatch(await outputOf(server, codeIn(isPackage, "dpkg")), /ok installed/);
      assert.match(await server.run(codeIn(findProgram, "readlink")), /^\/opt\/checkout\//);
    }),
  );

  await site.unnoticed("from an installation by hand", () =>
    onEach(site, async (server) => {
      await server.run(`${install("/opt/packages")}; ${codeIn(setUp, "setup")}
        rm ${codeIn(removeOld, "/")}`);
      assert.match(await server.run(`ps -o args= $(${mainPid})`), /^\/usr\/lib\/sessioncast\//);
      assert.match(await server.run(codeIn(isPackage, "dpkg")), /ok installed/);
      assert.match(await server.run(codeIn(finding.text, "journalctl")), /ready/);
    }),
  );

  await site.unnoticed("Remove a package", async () => {
    await site.takeOut(first);
    await first.run(`cd /etc/php/*/fpm; rm sessioncast-www.conf; sed -i /sessioncast/d pool.d/www.conf
      rm /etc/systemd/system/${fpm}.service.d/sessioncast.conf; systemctl daemon-reload
      systemctl restart ${fpm}; ${removePackage} --purge`);
    await prints(first, "curl -s localhost:3000", /visit 1$/);
    assert.equal(await first.run("ss -Hlnu"), "");
    await first.run("id sessioncast; test -s /etc/sessioncast/key; ls /var/lib/sessioncast/*");
  });
});
