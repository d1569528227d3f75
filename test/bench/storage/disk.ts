import { performance } from "node:perf_hooks";
import type { Client } from "../../../src/client/connect.ts";
import { addKey, useKey } from "../../../src/keys/key-file-edit.ts";
import { DiskSite, diskOf } from "../../support/processes/disk-site.ts";
import type { SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { eventually } from "../../support/until.ts";
import { median, percentile, pipelined, round, withSpread } from "../measure.ts";
import { benchDiskRoom } from "./disk-room.ts";
import { benchDiskUpdates, type DiskUpdatesResult } from "./disk-updates.ts";

export interface DiskOptions {
  readonly sessions: number;
  readonly repeats: number;
  readonly updates: number;
  readonly reads: number;
  /** How often all sessions are rewritten to see how large the files grow. */
  readonly rewrites: number;
}

export interface DiskResult {
  readonly sessions: number;
  readonly bytesPerSession: number;
  readonly restoreSeconds: number;
  /** Of local reads, in microseconds: while snapshots are made, and otherwise. */
  readonly readP99: readonly [during: number, otherwise: number];
  /** What a node that comes back gets after 1 % have changed, as a share of a whole transfer. */
  readonly rejoinShare: number;
  /** How many times the memory of the sessions the files take while all are rewritten. */
  readonly roomWhileRewriting: number;
  readonly updates: DiskUpdatesResult;
}

const value = "v".repeat(200);
const lifetime = { idleMs: 86_400_000 };

/**
 * What it costs to keep sessions of 200 bytes on disk, and what it brings after a restart.
 *
 * No part of a restart dominates: decrypting, parsing, hashing and ordering ids each take about a
 * tenth. A save goes to the journal whole, even if it is a small difference on the network, so
 * that a damaged block costs only itself.
 */
export async function benchDisk(
  options: DiskOptions,
  print: (line: string) => void,
): Promise<DiskResult[]> {
  const { sessions, repeats } = options;
  const site = await DiskSite.open();
  try {
    const room = { SESSIONCAST_SESSIONS_BYTES_MAX: String(sessions * 1_024 + 2 ** 28) };
    const node = await site.add("one", room).start();
    const client = await node.client();
    await pipelined(sessions, 512, (index) =>
      client.create(`s${index}`, { value }, { ...lifetime, ack: "local" }),
    );
    const readP99 = await readsWhileWriting(site, node, options.reads);
    print(`${sessions.toLocaleString("en")} sessions of 200 bytes on disk`);
    print(`  p99 of reads, us              ${readP99.join(" during snapshots, else ")}`);
    const seconds: number[] = [];
    for (let repeat = 0; repeat < repeats; repeat++) seconds.push(await restart(node, sessions));
    print(`  seconds from start to ready   ${withSpread(seconds, 2)}`);
    const bytesPerSession = Math.round(diskOf(await node.stats()).snapshotBytes / sessions);
    print(`  bytes each in snapshots       ${bytesPerSession}`);
    const rejoinShare = await rejoin(site, node, room, sessions);
    print(`  bytes after 1 % have changed  ${round(rejoinShare * 100, 1)} % of a whole transfer`);
    await site.close();
    const roomWhileRewriting = round(await benchDiskRoom(options.rewrites), 2);
    print(`  of the memory, while rewritten ${roomWhileRewriting}`);
    const updates = await benchDiskUpdates(options, print);
    const restoreSeconds = round(median(seconds), 2);
    const files = { bytesPerSession, roomWhileRewriting };
    return [{ sessions, ...files, restoreSeconds, readP99, rejoinShare, updates }];
  } finally {
    await site.close();
  }
}

/** A change of keys has everything written anew. */
async function readsWhileWriting(
  site: DiskSite,
  node: SidecarProcess,
  reads: number,
): Promise<[number, number]> {
  const client = await node.client();
  await site.written(node);
  await readP99Of(client, reads);
  const otherwise = await readP99Of(client, reads);
  const added = site.keys.edit(addKey);
  site.keys.edit((text, file) => useKey(text, file, added));
  site.keys.copyTo(node.node);
  await client.reloadKeys();
  const during = await readP99Of(client, reads);
  if (diskOf(await node.stats()).isKeeping) throw new Error("the snapshots were over too soon");
  await site.written(node);
  return [during, otherwise];
}

async function readP99Of(client: Client, reads: number): Promise<number> {
  const samples: number[] = [];
  for (let index = 0; index < reads; index++) {
    const startMs = performance.now();
    await client.get(`s${index % 1_000}`);
    samples.push((performance.now() - startMs) * 1_000);
  }
  return Math.round(percentile(samples, 0.99));
}

async function restart(node: SidecarProcess, sessions: number): Promise<number> {
  await node.kill("SIGKILL");
  const startMs = performance.now();
  await node.start();
  const seconds = (performance.now() - startMs) / 1_000;
  const { count } = (await node.stats()).sessions;
  if (count !== sessions) throw new Error(`only ${count} came back`);
  return seconds;
}

/** The share of what a node without a disk would get. */
async function rejoin(
  site: DiskSite,
  donor: SidecarProcess,
  room: Record<string, string>,
  sessions: number,
): Promise<number> {
  const sent = async () => (await donor.stats()).datagrams.bytesSent ?? 0;
  const other = site.add("two", room);
  const joined = async () => {
    const before = await sent();
    await other.start();
    await eventually(
      async () => (await other.stats()).digest === (await donor.stats()).digest,
      "both are equal",
    );
    return (await sent()) - before;
  };
  const whole = await joined();
  await site.written(other);
  await other.kill("SIGKILL");
  const client = await donor.client();
  const step = 100;
  await pipelined(sessions / step, 256, (index) =>
    client.patch(`s${index * step}`, { set: { changed: index }, ack: "local" }),
  );
  return (await joined()) / whole;
}
