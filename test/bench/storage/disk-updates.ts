import { DiskSite } from "../../support/processes/disk-site.ts";
import type { SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { median, pipelined, round, withSpread } from "../measure.ts";
import { ids, inFlight, PatchLoad, value } from "../replication/patch-load.ts";
import { throughput } from "../replication/replication.ts";

export interface DiskUpdatesResult {
  readonly updatesPerSecond: number;
  readonly withoutDisk: number;
  readonly ratio: number;
}

interface Side {
  readonly site: DiskSite;
  readonly load: PatchLoad;
  readonly rates: number[];
}

/** The load of `replication` on two nodes that keep sessions on disk, and on two that do not. */
export async function benchDiskUpdates(
  { repeats, updates }: { readonly repeats: number; readonly updates: number },
  print: (line: string) => void,
): Promise<DiskUpdatesResult> {
  const sides = [await openSide({}), await openSide({ SESSIONCAST_SESSIONS_DIRECTORY: "" })];
  const [disk, memory] = sides as [Side, Side];
  try {
    for (let repeat = 0; repeat <= repeats; repeat++) {
      for (const { site, load, rates } of sides) {
        const { updatesPerSecond } = await throughput(site.cluster, load, updates);
        // In the first run the code is not compiled yet.
        if (repeat > 0) rates.push(updatesPerSecond);
      }
    }
  } finally {
    for (const { site, load } of sides) {
      load.close();
      await site.close();
    }
  }
  const ratios = disk.rates.map((rate, index) => rate / (memory.rates[index] ?? 0));
  print("updates/s that two nodes apply");
  print(`  with a directory              ${withSpread(disk.rates)}`);
  print(`  without                       ${withSpread(memory.rates)}`);
  print(`  ratio of neighbours in time   ${withSpread(ratios, 2)}`);
  return {
    updatesPerSecond: Math.round(median(disk.rates)),
    withoutDisk: Math.round(median(memory.rates)),
    ratio: round(median(ratios), 2),
  };
}

async function openSide(environment: Record<string, string>): Promise<Side> {
  const site = await DiskSite.open();
  const settings = { SESSIONCAST_SESSIONS_FLUSH_MS: "1000", ...environment };
  for (const name of ["n0", "n1"]) await site.add(name, settings).start();
  const writer = site.cluster.nodes[0] as SidecarProcess;
  const client = await writer.client();
  await pipelined(ids.length, inFlight, (index) =>
    client.create(ids[index] ?? "", { value }, { ack: "local" }),
  );
  await site.cluster.converged(ids.length);
  return { site, load: await PatchLoad.open(writer.socket, ids, value), rates: [] };
}
