import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { NetworkLab } from "../../support/processes/network-lab.ts";
import { newPhpKey, saveAndReadBack, startBystanders } from "../../support/redis/large-sessions.ts";
import { RedisSite } from "../../support/redis/redis-site.ts";
import { chosen, withSpread } from "../measure.ts";

export interface LargeSessionOptions {
  readonly nodes: readonly number[];
  readonly modes: readonly string[];
  readonly faults: readonly string[] | undefined;
  readonly sizes: readonly number[];
  /** How many users save at once. */
  readonly parallel: number;
  readonly repeats: number;
  readonly hasDisks: boolean;
  /** The sidecars of this built checkout run in place of ours. */
  readonly checkout: string | undefined;
}

/** Each returns the function that ends it, if removing the lab does not. */
const faults: Record<string, (lab: NetworkLab) => (() => void) | undefined> = {
  none: () => undefined,
  "100mbit": (lab) => void lab.hosts.map((host) => lab.throttle(host, "100mbit")),
  lossy: (lab) => void lab.lose(2),
  "no-fragments": (lab) => void lab.hosts.map((host) => lab.dropFragments(host)),
  loaded: () => {
    const hogs = Array.from({ length: 4 }, () => spawn(process.execPath, ["-e", "for (;;);"]));
    return () => void hogs.map((hog) => hog.kill("SIGKILL"));
  },
};

async function run(count: number, mode: string, fault: string, options: LargeSessionOptions) {
  const lab = new NetworkLab(count);
  const { checkout, hasDisks } = options;
  const bins = checkout ? lab.hosts.map(() => resolve(checkout, "bin/sessioncast.js")) : [];
  const peers = lab.hosts.map(({ address }) => address).join();
  const unicast = { SESSIONCAST_GOSSIP_MODE: "unicast", SESSIONCAST_GOSSIP_PEERS: peers };
  const settings = mode === "unicast" ? unicast : {};
  const site = await RedisSite.sealed(count, { hosts: lab.hosts, bins, hasDisks, settings });
  const endFault = faults[fault]?.(lab);
  try {
    const rows = [];
    for (const size of options.sizes) rows.push(await measure(site, size, options));
    return rows;
  } finally {
    endFault?.();
    await site.close();
    lab.remove();
  }
}

async function measure(site: RedisSite, size: number, { repeats, parallel }: LargeSessionOptions) {
  const [waitsMs, savesMs, failed, unread]: [number[], number[], string[], string[]] = [
    [],
    [],
    [],
    [],
  ];
  const value = randomBytes(size);
  for (let repeat = 0; repeat < repeats; repeat++) {
    const stop = startBystanders(site);
    await sleep(500);
    const keys = Array.from({ length: parallel }, newPhpKey);
    const roundRobin = (user: number) => (repeat + user) % site.nodes.length;
    const large = await saveAndReadBack(site, keys, value, roundRobin);
    await sleep(1_500);
    const bystanders = await stop();
    waitsMs.push(Math.max(...bystanders.timesMs));
    savesMs.push(Math.max(...large.timesMs));
    failed.push(...bystanders.faults);
    unread.push(...large.faults);
    await site.cluster.converged();
  }
  const peakMiB = Math.max(...site.nodes.map(({ pid }) => peakMiBOf(pid)));
  return { size, waitsMs, savesMs, failed, unread, peakMiB };
}

function peakMiBOf(pid: number): number {
  return Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]) / 1_024;
}

/** The slowest page of the other users while new large sessions are saved and read back. */
export async function benchLargeSessions(
  options: LargeSessionOptions,
  print: (line: string) => void,
): Promise<readonly unknown[]> {
  const results = [];
  const count = (all: readonly string[]) => [all.length, ...new Set(all)].slice(0, 4).join("; ");
  for (const nodes of options.nodes) {
    for (const mode of options.modes) {
      for (const [fault] of chosen(faults, options.faults)) {
        for (const row of await run(nodes, mode, fault, options)) {
          print(
            `${nodes} nodes, ${mode}, ${fault}, ${options.parallel} x ${row.size} bytes: ` +
              `slowest page ${withSpread(row.waitsMs)} ms, slowest save ${withSpread(row.savesMs)} ms, ` +
              `peak ${Math.round(row.peakMiB)} MiB, failed pages ${count(row.failed)}, ` +
              `failed large sessions ${count(row.unread)}`,
          );
          results.push({ nodes, mode, fault, ...row });
        }
      }
    }
  }
  return results;
}
