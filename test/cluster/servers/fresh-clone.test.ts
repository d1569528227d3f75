/** The commands that the README and the manual give for a new checkout, and what they make. */
import { strict as assert } from "node:assert";
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { readVersion } from "../../../src/daemon/version.ts";
import { inCheckout, ownCheckout } from "../../support/checkout.ts";
import { codeIn, procedure } from "../../support/procedures.ts";
import { Machine } from "../../support/processes/machine.ts";
import { bootServers, onRequest, prints } from "./manual-site.ts";

const linesOf = ({ shellBlocks }: { shellBlocks: readonly string[] }) =>
  shellBlocks.join("").trim().split("\n");

test("a fresh clone runs the shop, and makes packages that install", onRequest, async (t) => {
  const machine = new Machine(t);
  // npm needs this user's settings to reach a registry.
  Object.assign(machine.env, process.env, {
    PORT: "0",
    PATH: `${dirname(process.execPath)}:${process.env.PATH}`,
  });
  await machine.run("", `git clone --quiet '${ownCheckout}' clone`);
  const clone = join(machine.home, "clone");
  const installing = procedure("config/manual/bundle.md", "Install it", [0, 0]).text;

  await t.test("the README's first lines", async () => {
    const [shopLine = "", testLine = ""] = linesOf(procedure("README.md", "sessioncast", [1, 0]));
    const shop = machine.sh("clone", shopLine);
    const address = () => /Shop +(http\S+)/.exec(shop.output)?.[1];
    // Installing and building can take longer than `eventually` waits.
    while (
      address() === undefined &&
      (await Promise.race([shop.ended, pause(200, "runs")])) === "runs"
    );
    assert.equal((await fetch(address() ?? assert.fail(shop.output))).status, 200);
    await machine.signal(shop, "SIGINT");
    const ci = readFileSync(inCheckout(".ci/run"), "utf8").replaceAll(" --engine-strict", "");
    assert(ci.includes(`(${testLine.replace(/ +#.*/, "")})`), ".ci/run begins with the other line");
  });

  const bundling = linesOf(procedure("config/manual/bundle.md", "Make the bundle", [1, 0]));
  await t.test("each format is made", async () => {
    await machine.run("clone", bundling.join("\n"));
    const made = readdirSync(clone).flatMap(
      (name) => /^sessioncast.*\.(deb|rpm|gz)$/.exec(name)?.[1] ?? [],
    );
    assert.deepEqual(made.sort(), ["deb", "gz", "rpm"]);
  });

  await t.test("the README's lines for two servers", async (row) => {
    const [make = "", ...lines] = linesOf(procedure("README.md", "Run it on two servers", [1, 0]));
    assert.equal(make.replace(/ +#.*/, ""), `npm ci && ${bundling[0]}`, "that has been run above");
    const servers = await bootServers(row, 2, { packages: clone });
    for (const line of lines) {
      const [, where] = /# on (both|app-\d)/.exec(line) ?? assert.fail(line);
      for (const server of servers)
        if (where === "both" || where === server.name) await server.run(line);
    }
    for (const server of servers) await prints(server, "sessioncast peers", /^app-\d +up /m);
  });

  await t.test("the archive is verified and installed", async (row) => {
    const name = `sessioncast-${readVersion()}-linux-${process.arch}`;
    const { text } = procedure(
      "config/manual/reference/packages.md",
      "Pin and verify a build",
      [0, 0],
    );
    await machine.run("clone", codeIn(text, "> SHA").replace("FILE", `${name}.tar.gz`));
    const [server = assert.fail()] = await bootServers(row, 1, { packages: clone });
    await server.run(`cp /opt/packages/*.tar.gz /opt/packages/SHA256SUMS .; ${codeIn(text, "--check")}
      ${codeIn(installing, "tar -x").replaceAll("NAME", name)}`);
    assert.match(await server.run("sessioncast setup"), /is ready/);
    await assert.rejects(
      server.run(`echo >> ${name}.tar.gz; ${codeIn(text, "--check")}`),
      /FAILED/,
    );
  });

  await t.test("the file from npm pack installs globally", async () => {
    const prefix = `export npm_config_prefix=${machine.home}/global`;
    await machine.run(
      "clone",
      `${codeIn(installing, "npm pack")}; ${prefix}; ${codeIn(installing, "--global")}`,
    );
    assert.equal((await machine.run("", "global/bin/sessioncast --version")).trim(), readVersion());
  });
});
