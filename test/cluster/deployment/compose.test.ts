/** The shipped image and Compose file, in real containers. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { createKeyFile } from "../../../src/keys/key-file.ts";
import {
  ComposeProject,
  sidecars,
  withoutEngine as skip,
  work,
} from "../../support/containers/compose-project.ts";
import { Shoppers } from "../../support/containers/shoppers.ts";
import { eventually } from "../../support/processes/sidecar-process.ts";

const up = "up --detach --no-build --wait";
const remove = "down --volumes --timeout 0";

async function rotateKey(project: ComposeProject): Promise<void> {
  const [first] = sidecars;
  const used = async (): Promise<string[]> =>
    JSON.parse(await project.sessioncast(first, "keys --json"))
      .nodes.filter(({ state }: { state: string }) => !["down", "left"].includes(state))
      .map(({ uses }: { uses: string }) => uses);
  const change = async (flags: string) => {
    const said = await project.sessioncast(first, `keygen ${flags}`);
    for (const each of sidecars) await project.sessioncast(each, "keys reload");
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
  const project = new ComposeProject("config/compose.yaml", ["app-1", "app-2", "nginx"]);
  const shoppers = new Shoppers(`http://${process.env.SHOP_ADDRESS ?? "127.0.0.1:3000"}`);
  t.after(() => Promise.all([shoppers.close(), project.run(remove)]));
  const downAndUp = () => project.run("down").then(() => project.run(up));
  const upWith = (image: "old" | "new") => Object.assign(project, { image }).run(up);
  const events = {
    "the first start": () => project.run(remove).then(() => project.run(up)),
    "a restart": () => project.run("restart"),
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
});

test("the Compose file of 0.6.0, which mounts its key, works with the new image", {
  skip,
}, async (t) => {
  const file = join(work, "key");
  rmSync(file, { force: true });
  createKeyFile(file);
  const secrets = { "sessioncast-key": { file } };
  const project = new ComposeProject(join(work, "old/config/mounted-key.yaml"), [], { secrets });
  t.after(() => project.run(remove));
  const asRoot = `run --rm -T --user 0 --cap-add CHOWN --volume ${file}:/mnt/key`;
  await project.run(`${asRoot} --entrypoint chown sidecar-1 1000 /mnt/key`);
  project.image = "old";
  await project.run(`${up} ${sidecars.join(" ")}`);
  await project.sessioncast("sidecar-1", "set visitor name=ada");
  project.image = "new";
  for (const each of sidecars) {
    await project.run(`${up} ${each}`);
    assert.match(await project.sessioncast(each, "get visitor"), /ada/);
  }
  rmSync(file);
  await assert.rejects(project.sessioncast("sidecar-1", "keys reload"), /still mounted/);
});
