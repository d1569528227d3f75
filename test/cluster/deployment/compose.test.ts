/** The shipped image and Compose file, in real containers. */
import assert from "node:assert/strict";
import { chmodSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { createKeyFile } from "../../../src/keys/key-file.ts";
import {
  ComposeProject,
  docker,
  sidecars,
  withoutEngine as skip,
  work,
} from "../../support/containers/compose-project.ts";
import { type Change, ownApps, writeComposeFile } from "../../support/containers/own-apps.ts";
import { Shoppers } from "../../support/containers/shoppers.ts";
import { commands } from "../../support/kubernetes/page.ts";
import { atLast } from "../../support/kubernetes/site.ts";
import { Users } from "../../support/kubernetes/users.ts";
import { codeIn, procedure } from "../../support/procedures.ts";
import { freeTcpPort } from "../../support/processes/free-port.ts";
import { TestProcess } from "../../support/processes/test-process.ts";
import { eventually } from "../../support/until.ts";

const up = "up --detach --no-build --wait";
const others = ["app-1", "app-2", "nginx"];
const origin = `http://${process.env.SHOP_ADDRESS ?? "127.0.0.1:3000"}`;
const firstSection = procedure("config/manual/containers.md", "Containers", [1, 0]);
const secretsSection = procedure("config/manual/containers.md", "Secrets", [0, 0]);
const aloneSection = procedure("config/manual/containers.md", "One container", [0, 0]);
const platforms = procedure("config/manual/containers.md", "Platforms", [0, 0]);
const supervisors = procedure("config/manual/supervisors.md", "Any supervisor", [1, 0]);
const remove = `${codeIn(firstSection.text, "--volumes")} --timeout 0`;
const restart = codeIn(platforms.text, "restart --timeout");

async function restartInTurn(project: ComposeProject): Promise<void> {
  const line = supervisors.shellBlocks[0]?.match(/^docker restart.*/m)?.[0] ?? assert.fail();
  for (const each of sidecars) {
    const id = await project.run(`ps --quiet ${each}`);
    await docker(line.replaceAll("app-1", id.trim()));
    await project.sessioncast(each, "health --ready");
  }
}

async function stopOne(project: ComposeProject): Promise<void> {
  const { text } = procedure("config/manual/operating.md", "Stop a sidecar", [0, 0]);
  const id = (await project.run("ps --quiet sidecar-1")).trim();
  await docker(codeIn(text, "docker stop").replace("CONTAINER", id));
  const state = await docker(
    `docker inspect --format '{{.State.Status}} {{.State.ExitCode}}' ${id}`,
  );
  assert.equal(state.trim(), "exited 0");
  await project.run(up);
}

async function rotateKey(project: ComposeProject): Promise<void> {
  const [first] = sidecars;
  const used = async (): Promise<string[]> =>
    JSON.parse(await project.sessioncast(first, "keys --json"))
      .nodes.filter(({ state }: { state: string }) => !["down", "left"].includes(state))
      .map(({ uses }: { uses: string }) => uses);
  const change = async (flags: string) => {
    const said = await project.sessioncast(first, `keygen ${flags}`);
    const reload = codeIn(secretsSection.text, "exec sidecar-1");
    for (const each of sidecars) await project.run(reload.replace("sidecar-1", `-T ${each}`));
    return said;
  };
  const [old] = await used();
  const [, added] = (await change("--add")).split(" ");
  await change(`--use ${added}`);
  await eventually(async () => `${await used()}` === `${added},${added}`, "both use the new key");
  await change(`--retire ${old}`);
}

async function killAll(project: ComposeProject): Promise<void> {
  for (const each of sidecars) {
    // The users' clicks keep changes pending, but none may be older than this moment.
    const beganMs = performance.now();
    await eventually(async () => {
      const sinceMs = performance.now() - beganMs;
      const { disk } = JSON.parse(await project.sessioncast(each, "stats --json"));
      return disk === undefined || disk.pendingMs <= sinceMs;
    }, "the logins are on disk");
  }
  await project.run("kill");
  await project.run(up);
}

test("nobody is logged out of the shop of compose.yaml, or in again", { skip }, async (t) => {
  const [, file = "", start] =
    firstSection.shellBlocks[0]?.match(/^docker compose --file (\S+) (.*)\n$/) ?? assert.fail();
  const project = new ComposeProject(file, others);
  const shoppers = new Shoppers(origin);
  t.after(() => Promise.all([shoppers.close(), project.run(remove)]));
  const downAndUp = () => project.run("down").then(() => project.run(up));
  const upWith = (image: "old" | "new") => Object.assign(project, { image }).run(up);
  const events = {
    "the first start": () =>
      project.run(remove).then(() => project.run(`${start} --detach --wait`)),
    "a restart": () => project.run(restart),
    "a restart of one sidecar after the other": () => restartInTurn(project),
    "a stop of one sidecar": () => stopOne(project),
    "down and up": downAndUp,
    "a kill of all": () => killAll(project),
    "a rollback to the last release": () => upWith("old"),
    "an upgrade from it": () => upWith("new"),
    "a key rotation": () => rotateKey(project),
    "down and up with the new key": downAndUp,
  };
  for (const [name, event] of Object.entries(events)) {
    await t.test(name, async (step) => {
      const { pages, failures } = shoppers;
      await event();
      for (const each of sidecars) await project.sessioncast(each, "wait --timeout 2m");
      await eventually(async () => (await shoppers.page()) !== undefined, "the shop answers");
      for (const leaves of [false, false, false, false, true]) await shoppers.add(leaves);
      await shoppers.served();
      step.diagnostic(`${shoppers.pages - pages} pages, ${shoppers.failures - failures} failed`);
      assert.deepEqual([...shoppers.mistaken], []);
    });
  }
  await t.test("only the removal of the volumes ends the logins", async () => {
    await project.run(remove).then(() => project.run(up));
    await shoppers.served();
    assert.equal(shoppers.mistaken.size, 4 * Object.keys(events).length);
  });
});

/** Starts a project whose app counts visits, and asserts that the events harm none of its users. */
async function survives(
  t: TestContext,
  project: ComposeProject,
  events: Record<string, () => Promise<unknown>>,
): Promise<void> {
  const users = new Users();
  t.after(() => Promise.all([users.stop(), project.run(remove)]));
  const served = async () => {
    const sinceMs = performance.now();
    await atLast("all get a page", () => users.areServedSince(sinceMs) && users.tally.logouts > 0);
  };
  await project.run(up);
  users.start(origin);
  await served();
  for (const [name, event] of Object.entries(events)) {
    await t.test(name, async (step) => {
      await event();
      await served();
      const undone = await users.countUndone();
      const { loggedOut, logouts, requests, failures } = users.takeTally();
      step.diagnostic(`${logouts} logouts, ${requests} pages, ${failures.length} failed`);
      assert.deepEqual({ loggedOut: loggedOut.size, undone }, { loggedOut: 0, undone: 0 });
    });
  }
}

for (const [name, change] of Object.entries(ownApps)) {
  test(`the manual's lines for an own app work: ${name}`, { skip }, async (t) => {
    process.env.REDIS_PASSWORD = "only-for-the-test-of-compose";
    const project = new ComposeProject(writeComposeFile(name, change), others);
    await survives(t, project, {
      "a crash of a sidecar": async () => {
        await project.run("kill sidecar-1");
        await project.run("start sidecar-1");
        await project.sessioncast("sidecar-1", "wait --timeout 2m");
        if (name === "spring") await project.run("restart app-1");
      },
      "the other app stops": () => project.run("stop app-2"),
      "down and up": () => project.run("down").then(() => project.run(up)),
    });
  });
}

for (const way of ["secret", "variable"]) {
  test(`a key that comes as a ${way} is rotated by replacing containers`, { skip }, async (t) => {
    const [key, secret] = [join(work, "rotated-key"), join(work, "secret")];
    const keygen = (flags: string) => docker(`node bin/sessioncast.js keygen "${key}" ${flags}`);
    const change: Change = (file) => {
      file.deleteIn(["x-sidecar", "entrypoint"]);
      const keyFile = ["x-sidecar", "environment", "SESSIONCAST_GOSSIP_KEY_FILE"];
      if (way === "variable") {
        file.deleteIn(keyFile);
        const variable = codeIn(secretsSection.text, "SESSIONCAST_GOSSIP");
        file.setIn(["x-sidecar", "environment", variable], readFileSync(key, "utf8"));
        return;
      }
      writeFileSync(`${secret}.new`, readFileSync(key));
      chmodSync(`${secret}.new`, 0o444);
      renameSync(`${secret}.new`, secret);
      file.setIn(keyFile, "/run/secrets/key");
      file.setIn(["x-sidecar", "secrets"], ["key"]);
      file.set("secrets", { key: { file: secret } });
    };
    rmSync(key, { force: true });
    createKeyFile(key);
    const project = new ComposeProject(writeComposeFile("node", change), others);
    const keys = async () =>
      JSON.parse(await project.sessioncast("sidecar-2", "stats --json")).keys;
    const step = (flag: string) => async () => {
      const before = await keys();
      await keygen(`${flag} ${before.opens.join("")}`);
      writeComposeFile("node", change);
      for (const each of sidecars) await project.run(`${up} --force-recreate --no-deps ${each}`);
      assert.notDeepEqual((await keys()).opens, before.opens);
    };
    await survives(t, project, {
      add: step("--add"),
      use: step("--use"),
      retire: step("--retire"),
    });
  });
}

test("one container keeps its sessions in a volume", { skip }, async (t) => {
  const image = await docker(
    "docker inspect --format '{{json .Config.Cmd}}' sessioncast-test:alone",
  );
  const command: string[] = JSON.parse(image);
  command.splice(command.indexOf("run") + 1, 0, codeIn(aloneSection.text, "--persist"));
  const app = {
    image: "sessioncast-test:alone",
    command,
    environment: { [codeIn(aloneSection.text, "XDG")]: "/state" },
    ...Object.fromEntries([codeIn(aloneSection.text, "stop_grace_period").split(": ")]),
    volumes: ["state:/state"],
    ports: [`${new URL(origin).host}:3000`],
  };
  const file = join(work, "alone.json");
  writeFileSync(file, JSON.stringify({ services: { app }, volumes: { state: {} } }));
  const project = new ComposeProject(file, ["app"], {}, []);
  await survives(t, project, { "a new container": () => project.run(`${up} --force-recreate`) });
});

test("the guide to Kubernetes puts the image into a registry", { skip }, async (t) => {
  const address = `127.0.0.1:${await freeTcpPort()}`;
  const [settings, trust] = [join(work, "registry.json"), join(work, "registries.conf")];
  writeFileSync(
    settings,
    JSON.stringify({
      version: "0.1",
      storage: { filesystem: { rootdirectory: join(work, "registry") } },
      http: { addr: address },
    }),
  );
  writeFileSync(trust, `[[registry]]\nlocation = "${address}"\ninsecure = true\n`);
  const registry = TestProcess.spawn(["docker-registry", "serve", settings]);
  t.after(() => registry.stop("SIGKILL"));
  await eventually(() => registry.output.includes("listening on"), "the registry listens");
  const lines = commands.buildImage.replaceAll("registry.example", address);
  await docker(`${lines}docker rmi ${address}/sessioncast:1`, {
    CONTAINERS_REGISTRIES_CONF: trust,
  });
  const answer = await fetch(`http://${address}/v2/sessioncast/tags/list`);
  assert.deepEqual(await answer.json(), { name: "sessioncast", tags: ["1"] });
});
