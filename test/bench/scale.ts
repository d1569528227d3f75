import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Redis } from "ioredis";
import { limits } from "../../src/protocol/limits.ts";
import { binPath, type SidecarProcess } from "../support/processes/sidecar-process.ts";
import { RedisSite } from "../support/redis/redis-site.ts";
import { cpuMicrosOf, median, pipelined } from "./measure.ts";

export interface ScaleOptions {
  readonly nodes: readonly number[];
  readonly modes: readonly string[];
  readonly faults: readonly string[];
  /** The length of a fault. The other phases are in proportion. */
  readonly faultMs: number;
  /** The sidecars of this built checkout run in turns with ours. */
  readonly checkout: string | undefined;
}

interface Phase {
  /** Datagrams, relative to the heartbeats, saves and receipts that the requests need. */
  readonly excess: number;
  readonly cores: number;
  readonly medianMs: number;
  readonly requests: number;
  /** Requests that got an error or took too long, and reads that missed an acknowledged save. */
  readonly failed: number;
  readonly stale: number;
}

const savesPerSecond = 10;
const patienceMs = 2_000;

/** Sidecars that share this machine's cores, and a client for each. */
class Trial {
  readonly site: RedisSite;
  readonly clients: readonly Redis[];
  readonly saved: string[] = [];
  /** The nodes to which the balancer sends nothing. */
  readonly away = new Set<SidecarProcess>();
  readonly warnings = new Set<string>();
  #turn = 0;

  constructor(site: RedisSite) {
    this.site = site;
    const options = { maxRetriesPerRequest: 0, retryStrategy: () => 100 };
    this.clients = site.nodes.map((_, index) =>
      new Redis({ path: site.socketOf(index), ...options }).on("error", () => {}),
    );
  }

  /** Saves sessions at a steady rate, and reads each back on the next node. */
  async serve(forMs: number, perSecond = savesPerSecond): Promise<Phase> {
    const [beganMs, datagrams, micros] = [performance.now(), datagramsReceived(), this.#cpu()];
    const requests = Math.round((forMs * perSecond) / 1_000);
    const outcomes = Array.from({ length: requests }, async (_, index) => {
      await sleep((index * 1_000) / perSecond);
      return Promise.race([this.saveAndRead(), sleep(patienceMs, "failed" as const)]);
    });
    const [, ...all] = await Promise.all([sleep(forMs), ...outcomes]);
    const spanMs = performance.now() - beganMs;
    const { length } = this.site.nodes;
    const needed = (length - 1) * ((length * spanMs) / limits.heartbeatMs + 2 * requests);
    const used = [...this.#cpu()].map(([pid, now]) => now - (micros.get(pid) ?? 0));
    return {
      excess: (datagramsReceived() - datagrams) / needed,
      cores: used.reduce((sum, each) => sum + each, 0) / spanMs / 1_000,
      medianMs: median(all.map((each) => (typeof each === "number" ? each : patienceMs))),
      requests,
      failed: all.filter((each) => each === "failed").length,
      stale: all.filter((each) => each === "stale").length,
    };
  }

  async saveAndRead(): Promise<number | "failed" | "stale"> {
    const present = this.clients.filter((_, at) => !this.away.has(this.site.nodes[at] as never));
    const turn = this.#turn++;
    const [writer, reader] = [turn, turn + 1].map((at) => present[at % present.length]);
    const [id, beganMs] = [`sess:${randomBytes(16).toString("hex")}`, performance.now()];
    try {
      await writer?.setex(id, 1_800, id);
      this.saved.push(id);
      return (await reader?.get(id)) === id ? performance.now() - beganMs : "stale";
    } catch {
      return "failed";
    }
  }

  async noteWarnings(): Promise<void> {
    const present = this.site.nodes.filter((node) => !this.away.has(node));
    for (const { warningCodes } of await Promise.all(present.map((node) => node.stats()))) {
      for (const code of warningCodes) this.warnings.add(code);
    }
  }

  /** Counts the acknowledged sessions that a node does not have. */
  async lost(): Promise<number> {
    let lost = 0;
    for (let first = 0; first < this.saved.length; first += 200) {
      const client = this.clients[(first / 200) % this.clients.length];
      const values = await client?.mget(this.saved.slice(first, first + 200)).catch(() => [null]);
      lost += values?.filter((value) => value === null).length ?? 0;
    }
    return lost;
  }

  #cpu(): Map<number, number> {
    const running = this.site.nodes.filter((node) => node.running);
    return new Map(running.map(({ pid }) => [pid, cpuMicrosOf(pid)]));
  }
}

/** Each fault lasts for about `forMs`, and has ended when it resolves. */
const faults: Record<string, (trial: Trial, forMs: number) => Promise<unknown>> = {
  none: (_trial, forMs) => sleep(forMs),
  async requests(trial, forMs) {
    const endMs = performance.now() + forMs;
    await pipelined(400, 400, async () => {
      while (performance.now() < endMs) await trial.saveAndRead();
    });
  },
  async neighbour(_trial, forMs) {
    const spin = `for (const end = Date.now() + ${forMs}; Date.now() < end; );`;
    const hogs = Array.from({ length: 2 * availableParallelism() }, () =>
      spawn("nice", ["-n", "-20", process.execPath, "-e", spin], { stdio: "ignore" }),
    );
    await Promise.all(hogs.map((hog) => new Promise((done) => hog.once("exit", done))));
  },
  async freeze({ site: { nodes }, away }, forMs) {
    for (const node of nodes.slice(0, Math.max(1, nodes.length / 3))) away.add(node);
    for (const node of away) node.signal("SIGSTOP");
    await sleep(forMs);
    for (const node of away) node.signal("SIGCONT");
    away.clear();
  },
  async start({ site: { nodes }, saved }) {
    await Promise.all(nodes.map((node) => node.kill("SIGKILL")));
    await Promise.all(nodes.map((node) => node.launch()));
    // Sessions that were only in memory have gone with all nodes.
    saved.length = 0;
  },
  async upgrade({ site: { nodes }, away }, forMs) {
    for (const node of nodes) {
      away.add(node);
      await sleep(200);
      await node.kill();
      node.bin = binPath;
      // Among overloaded nodes of 0.3.0 no node gets ready, so the rollout goes on without waiting.
      const started = node.start().catch(() => {});
      void started.then(() => away.delete(node));
      await Promise.race([started, sleep(forMs / 2)]);
    }
  },
};

/** Linux counts for the whole machine, so nothing else should use UDP meanwhile. */
function datagramsReceived(): number {
  const [, taken, dropped] =
    /Udp: (\d+) \d+ (\d+)/.exec(readFileSync("/proc/net/snmp", "utf8")) ?? [];
  return Number(taken) + Number(dropped);
}

async function run(nodes: number, mode: string, fault: string, faultMs: number, bin: string) {
  const site = await RedisSite.sealed(nodes, {
    mode: mode as "unicast" | "multicast",
    bins: Array(nodes).fill(bin),
    startsInTurn: true,
  });
  const trial = new Trial(site);
  try {
    await trial.serve(faultMs / 2);
    const before = await trial.serve(faultMs / 2);
    const looking = sleep(0.8 * faultMs).then(() => trial.noteWarnings().catch(() => {}));
    const [during] = await Promise.all([trial.serve(faultMs), faults[fault]?.(trial, faultMs)]);
    await Promise.all([looking, trial.serve(0.75 * faultMs)]);
    const after = await trial.serve(faultMs / 2);
    await sleep(faultMs / 4);
    const idle = await trial.serve(faultMs / 4, 0);
    return { before, during, after, idle, lost: await trial.lost(), warnings: [...trial.warnings] };
  } finally {
    for (const client of trial.clients) client.disconnect();
    await site.close();
  }
}

function describe({ lost, warnings, ...phases }: Awaited<ReturnType<typeof run>>): string {
  const rows = Object.entries(phases).map(([name, phase]) => {
    const { excess, cores, medianMs, requests, failed, stale } = phase;
    const served = `, median ${medianMs.toFixed()} ms, ${failed} failed and ${stale} stale of ${requests}`;
    return `  ${name}: ${excess.toFixed(1)} times the datagrams, ${cores.toFixed(2)} cores${requests ? served : ""}`;
  });
  return [...rows, `  ${lost} lost; warnings: ${warnings.join(", ") || "none"}`].join("\n");
}

/** Traffic, CPU and latency of sidecars that share too few cores: before, during and after a fault. */
export async function benchScale(
  options: ScaleOptions,
  print: (line: string) => void,
): Promise<readonly unknown[]> {
  const other = options.checkout && resolve(options.checkout, "bin/sessioncast.js");
  const trials = options.nodes.flatMap((nodes) =>
    options.modes.flatMap((mode) => options.faults.map((fault) => ({ nodes, mode, fault }))),
  );
  const results = [];
  for (const { nodes, mode, fault } of trials) {
    if (!(fault in faults)) throw new Error(`--faults: not one of ${Object.keys(faults)}`);
    for (const bin of [other || [], fault === "upgrade" && other ? [] : binPath].flat()) {
      const result = await run(nodes, mode, fault, options.faultMs, bin);
      print(`${nodes} nodes, ${mode}, ${fault}${bin === other ? `, ${options.checkout}` : ""}:`);
      print(describe(result));
      results.push({ nodes, mode, fault, isOurs: bin === binPath, ...result });
      const hasRecovered = result.after.excess <= 2 && result.after.failed + result.lost === 0;
      if (!hasRecovered && (bin === binPath || fault === "upgrade")) process.exitCode = 1;
    }
  }
  return results;
}
