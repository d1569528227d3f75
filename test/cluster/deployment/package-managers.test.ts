/** Follows Getting started with this checkout, as a tarball and from a git URL, with each real package manager. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { readVersion } from "../../../src/daemon/version.ts";
import { ownCheckout } from "../../support/checkout.ts";
import { blockIn, firstApp, replay, Users } from "../../support/frameworks/first-app.ts";
import { withoutLongTests } from "../../support/long-tests.ts";
import { codeIn, procedure } from "../../support/procedures.ts";
import { freeTcpPort } from "../../support/processes/free-port.ts";
import { Machine } from "../../support/processes/machine.ts";
import { RedisClient } from "../../support/redis/redis-client.ts";

const install = procedure("config/manual/getting-started.md", "Install", [2, 0]);
const runAnApp = procedure("config/manual/getting-started.md", "Run an app", [2, 0]);
const upgrading = procedure("config/manual/upgrading.md", "Order", [0, 3]);
const testing = procedure("config/manual/node-recipes.md", "Testing an app", [0, 0]);
const scripts = procedure("config/manual/reference/redis-commands.md", "Scripts", [1, 0]);

const managers = [
  { name: "npm", version: "11.21.3", command: "npm" },
  { name: "npm", version: "12.2.3", command: "npm" },
  { name: "pnpm", version: "10.34.11", command: "pnpm" },
  { name: "pnpm", version: "12.31.0", command: "pnpm" },
  { name: "@yarnpkg/cli-dist", version: "4.19.0", command: "yarn" },
] as const;

/** The repository has the files as they are now, even those that are not committed. */
const makeRepository = `
  git -C "${ownCheckout}" ls-files -z --cached --others --exclude-standard |
    tar -C "${ownCheckout}" --null --files-from - --ignore-failed-read -c | tar -x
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

/** A project's folder, in which the manual's lines for npm are read as those of another package manager. */
class Project {
  readonly machine: Machine;
  readonly name: string;
  readonly command: string;
  readonly #env: Record<string, string>;

  constructor(machine: Machine, name: string, command: string, tools: string, env = {}) {
    this.machine = machine;
    this.name = name;
    this.command = command;
    const folder = `${machine.home}/${tools}`;
    this.#env = {
      PATH: `${folder}/node_modules/.bin:${machine.env.PATH}`,
      ...(command === "pnpm" && { XDG_DATA_HOME: folder }),
      ...env,
    };
    this.write("package.json", '{ "name": "shop", "scripts": { "test": "node app.mjs" } }');
  }

  write(file: string, text: string): void {
    this.machine.write(`${this.name}/${file}`, text);
  }

  sh(script: string, env = {}) {
    // If the package were missing, npx would ask the registry for it.
    const npx =
      this.command === "yarn" ? codeIn(install.text, "yarn s") : "npx --offline sessioncast";
    const add = this.command === "npm" ? "npm install" : `${this.command} add`;
    const own = script.replaceAll("npx sessioncast", npx).replaceAll("npm install", add);
    return this.machine.sh(this.name, own, { ...this.#env, ...env });
  }

  async run(script: string): Promise<string> {
    const shell = this.sh(script);
    assert.equal(await shell.ended, 0, `${script}\n${shell.output}`);
    return shell.output;
  }

  async failure(script: string): Promise<string> {
    const shell = this.sh(script);
    assert.equal(await shell.ended, 1, `${script}\n${shell.output}`);
    return shell.output;
  }
}

const builds = blockIn(install, "yaml");

async function installTarball(project: Project, isPnpm12: boolean): Promise<void> {
  const [, lines = ""] = install.shellBlocks;
  if (isPnpm12) {
    assert.match(await project.failure(lines), /msgpackr-extract/);
    project.write("pnpm-workspace.yaml", builds);
  }
  await project.run(lines);
}

/** The old release is a stand-in. Its file still lies in `vendor/` when the new one is installed. */
async function upgradeTarball(project: Project): Promise<void> {
  const [copy] = `${install.shellBlocks[1]}`.split("\n");
  const line = codeIn(upgrading.text, "npm install");
  const old = "vendor/sessioncast-0.9.0.tgz";
  project.write("package/package.json", '{ "name": "sessioncast", "version": "0.9.0" }');
  await project.run(`tar -czf ${old} package && rm -r package && npm install ./${old}`);
  await project.run(`${copy} && ${line.replace("VERSION", readVersion())} && rm ${old}`);
  const installed = await project.run("npx sessioncast --version 2>/dev/null");
  assert.equal(installed.trim(), readVersion());
}

async function installFromGit(project: Project, url: string, version: string): Promise<void> {
  let line = `npm install ${url}`;
  if (project.command === "pnpm") {
    const [, entry = ""] = (await project.failure(line)).split("For example:\n");
    const [indent] = /^ */.exec(entry) ?? [];
    const lines = entry.replace(new RegExp(`^${indent}`, "gm"), "");
    const merged = version.startsWith("12.") ? lines.replace("allowBuilds:\n", builds) : lines;
    project.write("pnpm-workspace.yaml", merged);
  } else if (project.command === "yarn") {
    line = `npm install ${codeIn(install.text, "@")}${url}`;
    assert.match(await project.failure(line), /approvedGitRepositories/);
    project.write(".yarnrc.yml", JSON.stringify({ [codeIn(install.text, "approved")]: [url] }));
  } else if (version.startsWith("12.")) {
    await project.failure(line);
    line += ` ${codeIn(install.text, "--allow-git")}`;
  }
  await project.run(line);
}

async function runFirstApp(project: Project): Promise<void> {
  const [lines = "", logIn = ""] = runAnApp.shellBlocks;
  const [, preparation = "", start = ""] = /^(.*\n)(npx .*)/s.exec(lines) ?? [];
  const port = await freeTcpPort();
  const users = new Users(port);
  project.write("app.mjs", firstApp(port));
  await project.run(preparation);
  let terminal = project.sh(start);
  await users.served().catch(() => assert.fail(terminal.output));
  const quiet = logIn.replaceAll("curl", "curl -sS").replaceAll("3000", `${port}`);
  await replay(quiet, (command) => project.run(command));
  assert.match(await project.run(codeIn(runAnApp.text, "sessioncast list")), /\bada\b/);

  const stop = async () => {
    // The shell ends before the programs that it has started, which keep its pipes open.
    await Promise.all([once(terminal.child, "close"), project.machine.signal(terminal, "SIGINT")]);
  };
  const { loggedOut, undone } = await users.through(async () => {
    await stop();
    terminal = project.sh(start);
  });
  assert.deepEqual({ loggedOut, undone }, { loggedOut: 0, undone: 0 });
  await stop();
}

async function useTheRest(project: Project): Promise<void> {
  project.write("app.mjs", app);
  project.write("test.cjs", appTest);
  const persisted = "npx sessioncast run --persist --";
  assert.match(await project.run(`${persisted} node app.mjs`), /^start 1$/m);
  assert.match(await project.run(`${persisted} node app.mjs`), /^start 2$/m);
  assert.match(await project.run(codeIn(testing.text, "npm test")), /^start 1$/m);
  await project.run(`${persisted} npx sessioncast export backup && test -s backup`);
  await project.run(`${project.command === "yarn" ? "yarn " : ""}node test.cjs`);
  const said = await project.run("npx sessioncast keygen key");
  const [, suggested] = /^ +(.+) start --key-file/m.exec(said) ?? [];
  assert.match(await project.run(`${suggested} --version`), /^\d+\.\d+\.\d+/m);
}

async function addLua(project: Project, command = "npx sessioncast", option = ""): Promise<void> {
  const socket = `${project.machine.home}/${project.name}.sock`;
  const sidecar = project.sh(`${command} start --persist`, {
    SESSIONCAST_LOCAL_REDIS_SOCKET: socket,
  });
  await sidecar.until(() => /\bready\b/.test(sidecar.output), "the sidecar is ready");
  const redis = await RedisClient.connect(socket);
  try {
    assert.match(`${await redis.ask("EVAL", "return 1", "0")}`, /^-ERR.*wasmoon/);
    await project.run(`${scripts.shellBlocks[0]}`.replace("#", `${option} #`));
    assert.equal(await redis.ask("EVAL", "return 1", "0"), ":1", "no restart is needed");
  } finally {
    redis.close();
    await project.machine.signal(sidecar, "SIGKILL");
  }
}

async function addLuaGlobally(machine: Machine, tools: string): Promise<void> {
  const env = { npm_config_prefix: `${machine.home}/${tools}/global` };
  const project = new Project(machine, `${tools}-global`, "npm", tools, env);
  const { text } = procedure("config/manual/bundle.md", "Install it", [0, 0]);
  const [, option] = /# with (\S+), if/.exec(`${scripts.shellBlocks[0]}`) ?? assert.fail();
  await project.run(`cp ../sessioncast/*.tgz .; ${codeIn(text, "--global")}`);
  await addLua(project, '"$npm_config_prefix/bin/sessioncast"', option);
}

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
  await machine.run("", "git clone -q source.git sessioncast");
  await machine.run("sessioncast/dist/cjs", ": >stale.js");
  await machine.run("sessioncast", `${install.shellBlocks[0]}`);
  assert.doesNotMatch(await machine.run("sessioncast", "tar -tf *.tgz"), /\/stale\.js/);

  for (const { name, version, command } of managers) {
    const tools = `${command}-${version}`;
    await machine.run(tools, `npm install --prefix . --no-audit --no-fund ${name}@${version}`);
    await t.test(`${command} ${version} installs a tarball`, async () => {
      const project = new Project(machine, `${tools}-tarball`, command, tools);
      await installTarball(project, tools.startsWith("pnpm-12"));
      await upgradeTarball(project);
      await runFirstApp(project);
      await useTheRest(project);
      await addLua(project);
    });
    await t.test(`${command} ${version} installs a git URL`, async () => {
      const project = new Project(machine, `${tools}-git`, command, tools);
      await installFromGit(project, url, version);
      await project.run("npm install express-session");
      await useTheRest(project);
    });
    if (command === "npm")
      await t.test(`${command} ${version} adds Lua to a global installation`, () =>
        addLuaGlobally(machine, tools),
      );
  }
});
