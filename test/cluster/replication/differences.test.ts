/** What whole saves of sessions cost on the network, with real sidecars. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { noiseBytes } from "../../support/generators/noise.ts";
import type { SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { RedisSite } from "../../support/redis/redis-site.ts";
import { eventually } from "../../support/until.ts";

const ids = Array.from({ length: 100 }, (_, index) => `sess:${index}`.padEnd(40, "x"));
let secrets = 0;
const secret = (bytes: number) => noiseBytes(++secrets, bytes * 0.75).toString("base64");

test("an 8 KiB save takes at most 400 bytes for a small change, and no extra bytes for a full one", async (context) => {
  const site = await RedisSite.sealed(3);
  context.after(() => site.close());
  const [writer, peer, away] = site.nodes as [SidecarProcess, SidecarProcess, SidecarProcess];
  // The repair ring measures what was sent. It keeps all frames only while a peer is away.
  await away.kill("SIGKILL");
  await eventually(() => writer.log.includes(" peer_down "), "the third node is missed");
  const [redis, farRedis] = await Promise.all([site.connect(0), site.connect(1)]);
  const [client, farClient] = await Promise.all([writer.client(), peer.client()]);
  // The bytes of first sendings in the stream, since a slow machine has more heartbeats and repeats.
  const sent = async () => {
    const { buffers, stream } = await writer.stats();
    // A datagram has 61 bytes beside its block, where the ring counts 100.
    const framing = 61 - 100;
    return (buffers.repairRingBytes ?? 0) + framing * (stream.datagramsSent ?? 0);
  };
  const bytesOf = async (save: (id: string) => Promise<unknown>) => {
    const before = await sent();
    for (const id of ids) await save(id);
    await site.cluster.converged();
    return ((await sent()) - before) / ids.length;
  };

  const body = secret(8_192);
  const text = (page: number) => `page=${page};${body}seen=${page};`;
  const set = (value: () => string) => bytesOf((id) => redis.ask("SET", id, value(), "EX", "1800"));
  const whole = await set(() => text(9));
  const small = [await set(() => text(9)), await set(() => text(10))];
  for (const id of ids) assert.equal(await farRedis.ask("GET", id), text(10));
  const encrypted = await set(() => secret(8_192));
  assert(whole > 8_192 && encrypted <= whole, `${encrypted} bytes if encrypted, ${whole} if new`);

  const items = Object.fromEntries(
    Array.from({ length: 100 }, (_, at) => [`item${at}`, secret(72)]),
  );
  const replace = (page: number) => bytesOf((id) => client.set(`native ${id}`, { page, ...items }));
  assert((await replace(9)) > 8_000);
  small.push(await replace(9), await replace(1_000));
  assert.deepEqual((await farClient.get(`native ${ids[0]}`))?.attributes, {
    page: 1_000,
    ...items,
  });

  const patch = (page: number) =>
    bytesOf((id) => client.patch(`native ${id}`, { set: { cart: text(page) } }));
  await patch(9);
  small.push(await patch(10));
  assert.equal((await farClient.get(`native ${ids[0]}`))?.attributes.cart, text(10));
  context.diagnostic(`${whole} bytes if new, ${encrypted} if encrypted, else ${small.join(", ")}`);
  assert(Math.max(...small) <= 400);
});
