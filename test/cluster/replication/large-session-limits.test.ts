/** What keeps the large sessions of real sidecars from harming other users. */
import assert from "node:assert/strict";
import { randomBytes, randomUUID } from "node:crypto";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { backedSite, patiently } from "../../support/processes/backed-site.ts";
import { runCommand } from "../../support/processes/command-line.ts";
import { DiskSite } from "../../support/processes/disk-site.ts";
import type { SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { startRedis } from "../../support/redis/engine-server.ts";
import { newPhpKey } from "../../support/redis/large-sessions.ts";
import { RedisClient } from "../../support/redis/redis-client.ts";
import { withoutRedis } from "../../support/redis/redis-process.ts";
import { eventually } from "../../support/until.ts";

const text = (bytes: number, letter = "x") => letter.repeat(bytes);

interface Site {
  client: SidecarProcess["client"];
  redis(): Promise<RedisClient>;
}

interface Sessions {
  save(key: string, value: string): Promise<unknown>;
  read(key: string): Promise<unknown>;
  end(key: string): Promise<unknown>;
}

/** The three forms in which apps keep a session. A refused save rejects. */
const forms: Record<string, [newKey: () => string, (site: Site) => Promise<Sessions>]> = {
  strings: [
    newPhpKey,
    (site) =>
      ofRedis(
        site,
        (key, value) => ["SET", key, value],
        (key) => ["GET", key],
      ),
  ],
  "Spring's hashes": [
    () => `spring:session:sessions:${randomUUID()}`,
    (site) =>
      ofRedis(
        site,
        (key, value) => ["HSET", key, "a", value],
        (key) => ["HGET", key, "a"],
      ),
  ],
  "the Node client": [
    () => `sess:${randomUUID()}`,
    async (site) => {
      const client = await site.client();
      return {
        save: async (id, a) =>
          (await client.patch(id, { set: { a } })).applied || client.set(id, { a }),
        read: async (id) => (await client.get(id))?.attributes.a ?? null,
        end: (id) => client.destroy(id),
      };
    },
  ],
};

async function ofRedis(
  site: Site,
  save: (key: string, value: string) => string[],
  read: (key: string) => string[],
): Promise<Sessions> {
  const redis = await site.redis();
  return {
    save: async (key, value) =>
      assert.doesNotMatch(String(await redis.ask(...save(key, value))), /^-/),
    read: (key) => redis.ask(...read(key)),
    end: (key) => redis.ask("DEL", key),
  };
}

/** One sidecar with a disk. */
async function loneSite(t: TestContext, settings: Record<string, string> = {}) {
  const disks = await DiskSite.open();
  t.after(() => disks.close());
  const socket = join(disks.cluster.directory, "redis.sock");
  const start = (more: Record<string, string>) =>
    disks.add("a", { SESSIONCAST_LOCAL_REDIS_SOCKET: socket, ...settings, ...more }).start();
  let node = await start({});
  const site: Site = {
    client: () => node.client(),
    async redis() {
      const redis = await RedisClient.connect(socket);
      t.after(() => redis.close());
      return redis;
    },
  };
  return {
    site,
    async restart(more: Record<string, string> = {}) {
      await node.kill();
      node = await start(more);
    },
    doctorSays: (expected: RegExp) =>
      eventually(async () => {
        const { stdout } = await runCommand(["doctor", "--socket", node.socket]);
        return expected.test(stdout.replace(/\s+/g, " "));
      }, `doctor says ${expected}`),
  };
}

for (const [form, [newKey, connect]] of Object.entries(forms)) {
  test(`${form}: large sessions that fill a node evict no small one, also in a restart`, async (t) => {
    const { site, restart, doctorSays } = await loneSite(t, {
      SESSIONCAST_SESSIONS_BYTES_MAX: "24MiB",
    });
    const keys = Array.from({ length: 50 }, newKey);
    const before = await connect(site);
    for (const key of keys) await before.save(key, "ada");
    for (let count = 0; count < 30; count++) await before.save(newKey(), text(2_000_000));
    await doctorSays(/Large sessions have filled \d+ % of this node \(\S+\* with up to 1.9 MiB\)/);
    await restart();
    const after = await connect(site);
    for (const key of keys) assert.equal(await after.read(key), "ada");
  });

  test(`${form}: a session above a lowered limit can be read, shrunk and deleted`, async (t) => {
    const { site, restart, doctorSays } = await loneSite(t);
    const key = newKey();
    await (await connect(site)).save(key, text(3_000_000));
    await restart({ SESSIONCAST_SESSIONS_SESSION_BYTES_MAX: "1MiB" });
    const { save, read, end } = await connect(site);
    const refused = /exceeds the limit of 1048576 bytes/;
    await assert.rejects(save(newKey(), text(1_100_000)), refused);
    await assert.rejects(save(key, text(3_000_001)), refused);
    await assert.rejects(save(key, text(3_000_000, "y")), refused);
    if (form !== "the Node client") await save(key, text(3_000_000));
    assert((await read(key)) === text(3_000_000));
    await save(key, text(2_999_999));
    assert((await read(key)) === text(2_999_999));
    await doctorSays(/limit of 1048576 B .* sessions.sessionBytesMax sets that limit/);
    await end(key);
    assert.equal(await read(key), null);
  });
}

test("a backing store without room for a large session takes small ones, and its error is named", {
  skip: withoutRedis(),
}, async (t) => {
  const { url, redis } = await startRedis(t, { settings: ["--maxmemory", "6mb"] });
  const site = await backedSite(t, url);
  const node = await site.start();
  const client = await node.client();
  await patiently(() => client.set("admin", { large: randomBytes(8_000_000) }));
  await patiently(() => client.set("ada", { a: 1 }));
  await eventually(async () => {
    const { warnings, backing } = await node.stats();
    return (
      backing?.writes === 1 && /fails requests \(OOM .*1 changed sessions/.test(String(warnings))
    );
  }, "the small session is stored, and the warning names the error");
  await redis.ask("CONFIG", "SET", "maxmemory", "0");
  await site.stored();
});
