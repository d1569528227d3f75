/** The manual's lines for PM2, with the real PM2, npm and pnpm. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { type TestContext, test } from "node:test";
import { procedure } from "../../support/procedures.ts";
import { Machine } from "../../support/processes/machine.ts";
import { binPath } from "../../support/processes/sidecar-process.ts";

const missing = ["pm2", "pnpm"].find((name) => spawnSync("which", [name]).status !== 0);
const skip = missing !== undefined && `${missing} is not installed`;

const installers = {
  npm: "npm install --offline --install-links --no-audit --no-fund",
  pnpm: "pnpm add --offline",
};

/** Its package stands in for the real one, whose dependencies would need a registry. */
function machineWithPackage(t: TestContext): Machine {
  const machine = new Machine(t, "pm2 kill");
  const bin = { sessioncast: "bin/sessioncast.js" };
  machine.write(
    "package/package.json",
    JSON.stringify({ name: "sessioncast", version: "1.0.0", bin }),
  );
  machine.write(
    "package/bin/sessioncast.js",
    `#!/usr/bin/env node\nimport(${JSON.stringify(binPath)});\n`,
  );
  return machine;
}

async function install(machine: Machine, directory: string, installer: string): Promise<void> {
  machine.write(`${directory}/package.json`, "{}");
  await machine.run(directory, `${installer} "file:$HOME/package"`);
}

/** Deploys as Capistrano and Deployer do, but keeps no older release. */
async function deploy(machine: Machine, site: string, release: number, installer: string) {
  await install(machine, `${site}/releases/${release}`, installer);
  await machine.run(site, `ln -sfn releases/${release} current; rm -rf releases/${release - 1}`);
}

/** Returns the first block for a site of this name. */
function blockFor(site: string, [block = ""]: readonly string[]): string {
  return block.replace("/srv/shop", `"$HOME/${site}"`).replace("shop-sessions", `${site}-sessions`);
}

const startSidecar = (machine: Machine, site: string) =>
  machine.run(
    "",
    blockFor(site, procedure("config/manual/supervisors.md", "PM2", [1, 0]).shellBlocks),
  );

async function userIn(machine: Machine, app: string): Promise<string> {
  assert.match(await machine.ask(app, "wait", "--timeout", "2m"), /^0 /);
  return await machine.ask(app, "get", "s");
}

test("one recipe keeps the sessions of each project through a deploy", { skip }, async (t) => {
  const machine = machineWithPackage(t);
  const sites = Object.entries(installers).flatMap(([name, installer]) => [
    { site: name, app: name, installer },
    { site: `${name}-releases`, app: `${name}-releases/current`, installer },
  ]);
  for (const { site, app, installer } of sites) {
    await (site === app ? install(machine, app, installer) : deploy(machine, site, 1, installer));
    await startSidecar(machine, site);
    assert.match(await machine.ask(site, "wait", "--timeout", "2m"), /^0 /);
    assert.match(await machine.ask(app, "set", "s", `user=of-${site}.`), /^0 /);
  }
  for (const { site, app, installer } of sites) {
    if (site === app) continue;
    await deploy(machine, site, 2, installer);
    assert.match(await userIn(machine, app), new RegExp(`of-${site}\\.`));
  }
  await machine.run("", "pm2 reload all");
  for (const { site, app } of sites)
    assert.match(await userIn(machine, app), new RegExp(`of-${site}\\.`));
});
