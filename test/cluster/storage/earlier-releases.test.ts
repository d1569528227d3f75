/** What each earlier release has stored opens in this one: directories, exports and backing stores. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import type { Client } from "../../../src/client/connect.ts";
import { withoutLongTests } from "../../support/long-tests.ts";
import { backedSite, patiently } from "../../support/processes/backed-site.ts";
import { runCommand } from "../../support/processes/command-line.ts";
import { DiskSite } from "../../support/processes/disk-site.ts";
import { releaseBin, withoutCommit } from "../../support/processes/old-release.ts";
import { binPath, type SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { startRedis } from "../../support/redis/engine-server.ts";
import { RedisClient } from "../../support/redis/redis-client.ts";
import { withoutRedis } from "../../support/redis/redis-process.ts";
import { previousRelease, releaseOf, releases, releasesFrom } from "../../support/releases.ts";
import { eventually } from "../../support/until.ts";

const users = Array.from({ length: 60 }, (_, user) => user);
const isLoggedOut = (user: number) => user % 5 === 0;
// Some carts are larger than a datagram.
const attributesOf = (user: number) => ({ user, cart: "é".repeat(user % 7 === 0 ? 10_000 : 100) });

// Only one sidecar runs at a time, so all can use the same path.
const root = mkdtempSync(join(tmpdir(), "sessioncast-release-"));
const settings = { SESSIONCAST_LOCAL_REDIS_SOCKET: join(root, "redis.sock") };
after(() => rmSync(root, { recursive: true }));

async function askDatabase2(...command: string[]) {
  const client = await RedisClient.connect(settings.SESSIONCAST_LOCAL_REDIS_SOCKET);
  await client.ask("SELECT", "2");
  return await client.ask(...command).finally(() => client.close());
}

async function fill(node: SidecarProcess): Promise<void> {
  const client = await node.client();
  for (const user of users) {
    const id = `user-${user}`;
    const { cart } = attributesOf(user);
    await patiently(() => client.create(id, { user, coupon: 1 }, { owner: `owner-${user % 3}` }));
    await client.patch(id, { set: { cart }, unset: ["coupon"] });
    if (isLoggedOut(user)) await client.destroy(id);
  }
  assert.equal(await askDatabase2("SET", "sess:ada", "visits=2", "EX", "3600"), "+OK");
  assert.equal(await askDatabase2("HSET", "hash:ada", "user", "ada"), ":1");
  assert.equal(await askDatabase2("SADD", "index", "ada", "bob"), ":2");
}

async function assertHeldBy(node: SidecarProcess): Promise<void> {
  const client = await node.client();
  for (const user of users) {
    const session = await patiently(() => client.get(`user-${user}`));
    assert.deepEqual(session?.attributes, isLoggedOut(user) ? undefined : attributesOf(user));
  }
  assert.equal(await askDatabase2("GET", "sess:ada"), "visits=2");
  assert.notEqual(await askDatabase2("TTL", "sess:ada"), ":-1");
  assert.equal(await askDatabase2("HGET", "hash:ada", "user"), "ada");
  assert.equal(await askDatabase2("SCARD", "index"), ":2");
  const owned = users.filter((user) => user % 3 === 1 && !isLoggedOut(user));
  assert.equal((await client.destroyAll({ owner: "owner-1" })).count, owned.length);
}

for (const release of releases) {
  const { version, commit } = release;
  const skip = withoutLongTests || withoutCommit(commit);
  describe(`the data of ${version}`, { skip }, () => {
    let bin = "";
    before(() => {
      bin = releaseBin(commit);
    });

    test("opens from its directory after a crash", async (context) => {
      const site = await DiskSite.open();
      context.after(() => site.close());
      const older = await Object.assign(site.add("a", settings), { bin }).start();
      await fill(older);
      await site.written(older);
      await older.kill("SIGKILL");
      older.bin = binPath;
      await assertHeldBy(await older.start());
    });

    if (release === previousRelease)
      test("includes what this release has written, after a rollback", async (context) => {
        const site = await DiskSite.open();
        context.after(() => site.close());
        const newer = await site.add("a", settings).start();
        await fill(newer);
        await site.written(newer);
        await newer.kill("SIGKILL");
        await assertHeldBy(await Object.assign(newer, { bin }).start());
      });

    test("opens from its export", async (context) => {
      const site = await DiskSite.open();
      context.after(() => site.close());
      const file = join(site.cluster.directory, "backup.sessions");
      const older = await Object.assign(site.add("a", settings), { bin }).start();
      await fill(older);
      const words = (node: SidecarProcess) => [file, "--socket", node.socket];
      execFileSync(process.execPath, [bin, "export", ...words(older)], { stdio: "pipe" });
      await older.kill();
      const newer = await site.add("b", settings).start();
      const { code, stderr } = await runCommand(["import", ...words(newer)]);
      assert.equal(code, 0, stderr);
      await assertHeldBy(newer);
    });

    if (!releasesFrom("0.2.0").includes(release)) return;
    test("opens from its backing store", { skip: withoutRedis() }, async (context) => {
      const site = await backedSite(context, (await startRedis(context)).url);
      const older = await Object.assign(site.add(settings), { bin }).start();
      await site.reaches(older);
      await fill(older);
      await site.stored();
      await site.killAll();
      const newer = await site.add(settings).start();
      await site.reaches(newer);
      await assertHeldBy(newer);
    });
  });
}

const shortRetention = {
  SESSIONCAST_SESSIONS_TOMBSTONE_RETENTION_MS: "1s",
  SESSIONCAST_GOSSIP_DISCOVERY_MS: "3s",
};

/** Waits until all that has happened so far is older than the retention. */
async function outlastRetention(client: Client): Promise<void> {
  await client.set("control", {});
  await client.destroy("control");
  await eventually(async () => (await client.set("control", {})).applied, "the retention is over");
}

test("of two old disks of 0.6.0, only the newer is loaded", {
  skip: withoutLongTests || withoutCommit(releaseOf("0.6.0").commit),
}, async (context) => {
  const bin = releaseBin(releaseOf("0.6.0").commit);
  const site = await DiskSite.open();
  context.after(() => site.close());
  const [early, last] = [site.add("app-1", shortRetention), site.add("app-2", shortRetention)];
  for (const node of [early, last]) node.bin = bin;
  await Promise.all([early.start(), last.start()]);
  const client = await last.client();
  for (const id of ["kept", "ended"]) await client.create(id, {});
  await site.cluster.converged(2);
  await early.kill();
  await client.destroy("ended");
  await outlastRetention(client);
  await last.kill();
  for (const node of [early, last]) node.bin = binPath;
  await (await (await early.start()).client()).create("visitor", {});
  await last.start();
  await site.cluster.converged(3);
  assert.equal(await (await early.client()).get("ended"), undefined);
  const isAside = ({ node }: SidecarProcess) => site.filesOf(node).includes("set-aside");
  assert.deepEqual([early, last].map(isAside), [true, false]);
});
