/** Installs this checkout as a tarball and from a git URL, with each real package manager. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { withoutLongTests } from "../../support/long-tests.ts";
import { freeTcpPort } from "../../support/processes/free-port.ts";
import { checkout, Machine } from "../../support/processes/machine.ts";

const managers = [
  { name: "npm", version: "11.19.1", command: "npm" },
  { name: "pnpm", version: "10.34.11", command: "pnpm" },
  { name: "pnpm", version: "12.31.0", command: "pnpm" },
  { name: "@yarnpkg/cli-dist", version: "4.19.0", command: "yarn" },
] as const;

/** The repository has the files as they are now, even those that are not committed. */
const makeRepository = `
  git -C "${checkout}" ls-files -z --cached --others --exclude-standard |
    tar -C "${checkout}" --null --files-from - --ignore-failed-read -c | tar -x
  git init -q . && git add . && git -c user.name=test -c user.email=test@example.org commit -qm all`;

/** It counts its starts in a session, through the Express store. */
const app = `
  import { SessioncastStore } from "sessioncast/express";
  const store = new SessioncastStore();
  const starts = ((await store.get("s"))?.starts ?? 0) + 1;
  await store.set("s", { cookie: {}, starts });
  console.log("start", starts);
  await store.close();`;

const appTest = `
  const { startTestSidecar } = require("sessioncast/testing");
  startTestSidecar().then((sidecar) => sidecar.stop());`;

test("the package works with each package manager", { skip: withoutLongTests }, async (t) => {
  const machine = new Machine(t);
  // The package managers need the user's settings for the registry, and gain from their caches.
  Object.assign(machine.env, process.env, { ...machine.env, HOME: process.env.HOME });
  Object.assign(machine.env, {
    YARN_ENABLE_TELEMETRY: "0",
    YARN_GLOBAL_FOLDER: `${machine.home}/yarn`,
    YARN_ENABLE_IMMUTABLE_INSTALLS: "0",
  });
  await machine.run("source.git", makeRepository);
  // Yarn takes no git URL of a local file.
  const port = await freeTcpPort();
  const url = `git://127.0.0.1:${port}/source.git`;
  const serve = `git daemon --reuseaddr --verbose --export-all --base-path=. --listen=127.0.0.1 --port=${port}`;
  const server = machine.sh("", serve);
  await server.until(() => server.output.includes("Ready to rumble"), "the git server");
  const commit = (await machine.run("source.git", "git rev-parse HEAD")).trim();
  await machine.run(
    "source.git",
    "npm ci --ignore-scripts && mkdir -p dist/cjs && : >dist/cjs/stale.js",
  );
  await machine.run("source.git", "npm pack && mv sessioncast-*.tgz ../sessioncast.tgz");
  assert.doesNotMatch(await machine.run("", "tar -tf sessioncast.tgz"), /\/stale\.js/);

  for (const { name, version, command } of managers) {
    const tools = `${command}-${version}`;
    await machine.run(tools, `npm install --prefix . --no-audit --no-fund ${name}@${version}`);
    for (const [kind, source] of [
      ["a tarball", "../sessioncast.tgz"],
      ["a git URL", url],
    ]) {
      await t.test(`${command} ${version} installs ${kind}`, async () => {
        const project = `${tools}-${source === url ? "git" : "tarball"}`;
        const run = (script: string) =>
          machine.run(
            project,
            `PATH="${machine.home}/${tools}/node_modules/.bin:$PATH"\n${script}`,
          );
        machine.write(`${project}/package.json`, '{ "name": "shop" }');
        machine.write(`${project}/app.mjs`, app);
        machine.write(`${project}/test.cjs`, appTest);
        if (command === "pnpm") {
          const allowBuilds = {
            "msgpackr-extract": false,
            [`sessioncast@git+${url}#${commit}`]: true,
          };
          const settings = { storeDir: `${machine.home}/${tools}/store`, allowBuilds };
          machine.write(`${project}/pnpm-workspace.yaml`, JSON.stringify(settings));
        }
        if (command === "yarn") {
          machine.write(
            `${project}/.yarnrc.yml`,
            JSON.stringify({ approvedGitRepositories: [url] }),
          );
        }
        await run(`${command} add sessioncast@${source} express-session@1.19.0`);

        const [sessioncast, node] =
          command === "yarn"
            ? ["yarn sessioncast", "yarn node"]
            : ["node_modules/.bin/sessioncast", "node"];
        const persisted = `${sessioncast} run --persist --`;
        assert.match(await run(`${persisted} node app.mjs`), /^start 1$/m);
        assert.match(await run(`${persisted} node app.mjs`), /^start 2$/m);
        await run(`${persisted} ${sessioncast} export backup && test -s backup`);
        await run(`${node} test.cjs`);
        const suggested = /^ +(.+) start --key-file/m.exec(await run(`${sessioncast} keygen key`));
        assert.match(await run(`${suggested?.[1]} --version`), /^\d+\.\d+\.\d+/m);
      });
    }
  }
});
