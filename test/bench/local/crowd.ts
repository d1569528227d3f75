import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { connect } from "../../../src/client/connect.ts";
import { NodeProcess } from "../../support/processes/node-process.ts";
import { ProcessCluster, type SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { percentile, pipelined, round } from "../measure.ts";
import type { CrowdKind } from "./crowd-load.ts";

const loadPath = fileURLToPath(new URL("./crowd-load.js", import.meta.url));
const kinds: readonly CrowdKind[] = [
  "large patches",
  "lists",
  "nothing is read",
  "watches are not read",
];

export interface CrowdResult {
  readonly beside: CrowdKind | "nobody";
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
  /** The most that the sidecar took. */
  readonly residentMiB: number;
}

/**
 * How long a read of one app takes, and how much memory the sidecar, while another app asks for
 * much, or reads nothing. One read every few milliseconds, so that each finds the other at work.
 */
export async function benchCrowd(
  { seconds }: { readonly seconds: number },
  print: (line: string) => void,
): Promise<CrowdResult[]> {
  const results: CrowdResult[] = [];
  for (const beside of ["nobody", ...kinds] as const) {
    const cluster = await ProcessCluster.open();
    let load: NodeProcess | undefined;
    try {
      const sidecar = await cluster.add("one").start();
      await fill(sidecar);
      if (beside !== "nobody") {
        load = (await NodeProcess.start(loadPath, [beside, sidecar.socket])).process;
      }
      const result = { beside, ...(await measure(sidecar, seconds)) };
      const { p50Ms, p99Ms, maxMs, residentMiB } = result;
      print(`beside ${beside}: p50 ${p50Ms}, p99 ${p99Ms}, max ${maxMs} ms; ${residentMiB} MiB`);
      results.push(result);
    } finally {
      await load?.kill();
      await cluster.close();
    }
  }
  return results;
}

async function fill(sidecar: SidecarProcess): Promise<void> {
  const client = await connect({ socket: sidecar.socket });
  const attributes = { user: "ada", text: "x".repeat(200) };
  await pipelined(10_000, 256, (index) => client.create(`s-${index}`, attributes));
  await client.close();
}

async function measure(sidecar: SidecarProcess, seconds: number) {
  const client = await connect({ socket: sidecar.socket, timeoutMs: 60_000 });
  const samples: number[] = [];
  let residentBytes = 0;
  const endMs = performance.now() + seconds * 1_000;
  while (performance.now() < endMs) {
    const startMs = performance.now();
    await client.get(`s-${samples.length % 10_000}`);
    samples.push(performance.now() - startMs);
    if (samples.length % 50 === 0) {
      residentBytes = Math.max(residentBytes, (await sidecar.stats()).memory.residentBytes);
    }
    await sleep(3);
  }
  await client.close();
  return {
    p50Ms: round(percentile(samples, 0.5), 2),
    p99Ms: round(percentile(samples, 0.99), 2),
    maxMs: round(Math.max(...samples), 1),
    residentMiB: Math.round(residentBytes / 1_048_576),
  };
}
