import type { SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { RedisSite } from "../../support/redis/redis-site.ts";
import { cpuMicrosOf, median, pipelined, round, withSpread } from "../measure.ts";
import { inFlight, PatchLoad } from "./patch-load.ts";

export interface AttributesOptions {
  readonly repeats: number;
  /** How many sessions there are of each shape, and how often each is changed in a run. */
  readonly sessions: number;
  readonly passes: number;
}

export interface AttributesResult {
  readonly shape: string;
  readonly cpuMicrosPerUpdate: number;
  /** The median of the ratios to the small session of runs that followed each other. */
  readonly ratio: number;
}

/** Beside the one that changes, a session has so many attributes of this size. */
const shapes = [
  { name: "300 B", others: 2, bytes: 100 },
  { name: "64 KiB in 1 other attribute", others: 1, bytes: 65_536 },
  { name: "64 KiB in 16", others: 16, bytes: 4_096 },
  { name: "64 KiB in 128", others: 128, bytes: 512 },
] as const;

/**
 * The processor time of two sealed nodes for changing one attribute of about 100 bytes, in small
 * and in large sessions. It stands in the middle, and each update changes its size.
 *
 * Other values of 384 bytes or more are neither read nor moved, but each name and stamp is passed
 * over. So the cost grows with the number of attributes, and hardly with their size.
 */
export async function benchAttributes(
  options: AttributesOptions,
  print: (line: string) => void,
): Promise<AttributesResult[]> {
  const site = await RedisSite.sealed(2);
  try {
    const runs: (() => Promise<number>)[] = [];
    for (const shape of shapes) runs.push(await prepare(site, shape, options));
    const samples = runs.map((): number[] => []);
    // The first round is not counted.
    for (let repeat = -1; repeat < options.repeats; repeat++) {
      for (const [at, run] of runs.entries()) {
        const cpuMicros = await run();
        if (repeat >= 0) samples[at]?.push(cpuMicros);
      }
    }
    print("CPU of both nodes for one small attribute");
    const [small = []] = samples;
    return shapes.map(({ name }, at) => {
      const cpu = samples[at] ?? [];
      const ratios = cpu.map((each, repeat) => each / (small[repeat] || each));
      print(`  ${name.padEnd(30)}${withSpread(cpu, 1)} us, ${withSpread(ratios, 2)} of the first`);
      return {
        shape: name,
        cpuMicrosPerUpdate: round(median(cpu)),
        ratio: round(median(ratios), 2),
      };
    });
  } finally {
    await site.close();
  }
}

/** Makes the sessions of a shape, and returns a run. */
async function prepare(
  site: RedisSite,
  { others, bytes }: (typeof shapes)[number],
  { sessions, passes }: AttributesOptions,
): Promise<() => Promise<number>> {
  const writer = site.nodes[0] as SidecarProcess;
  const client = await writer.client();
  const ids = Array.from({ length: sessions }, (_, index) => `${others}:${index}`);
  const entries = Array.from({ length: others }, (_, index) => [`a${index}`, "o".repeat(bytes)]);
  entries.splice(others >> 1, 0, ["value", ""]);
  const attributes = Object.fromEntries(entries);
  await pipelined(sessions, 16, (index) => client.create(ids[index] as string, attributes));
  const pids = (await Promise.all(site.nodes.map((node) => node.stats()))).map(({ pid }) => pid);
  const spent = () => pids.reduce((sum, pid) => sum + cpuMicrosOf(pid), 0);
  return async () => {
    const open = (size: number) => PatchLoad.open(writer.socket, ids, "v".repeat(size));
    const loads = [await open(100), await open(103)];
    await site.cluster.converged();
    const before = spent();
    for (let pass = 0; pass < passes; pass++) await loads[pass % 2]?.run(sessions, inFlight);
    await site.cluster.converged();
    for (const load of loads) load.close();
    return (spent() - before) / (sessions * passes);
  };
}
