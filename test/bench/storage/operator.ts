import { strict as assert } from "node:assert";
import { randomBytes } from "node:crypto";
import { readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Client } from "../../../src/client/connect.ts";
import { runCommand } from "../../support/processes/command-line.ts";
import type { SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { RedisSite } from "../../support/redis/redis-site.ts";
import { cpuMicrosOf, markdownTable, pipelined, withSpread } from "../measure.ts";

export interface OperatorOptions {
  readonly sizes: readonly number[];
  readonly repeats: number;
}

interface Timing {
  readonly sessions: number;
  readonly command: string;
  readonly seconds: number;
  readonly ownCpuSeconds: number;
  /** Of both sidecars, including the visits. */
  readonly cpuSeconds: number;
  /** The slowest login and read of a visitor, on either node. */
  readonly slowestMs: number;
}

const cart = "x".repeat(300);
const visitEveryMs = 20;
const newId = () => randomBytes(24).toString("base64url");

/** Times an operator's commands on two nodes with disks, while visitors log in. No visit may fail. */
export async function benchOperator(
  { sizes, repeats }: OperatorOptions,
  print: (line: string) => void,
): Promise<Timing[]> {
  const timings: Timing[] = [];
  for (let round = 0; round < repeats; round++) {
    for (const sessions of sizes) timings.push(...(await timeAll(sessions)));
  }
  const rows = [...new Set(timings.map(({ command }) => command))].flatMap((command) =>
    sizes.map((size) => {
      const own = timings.filter((each) => each.command === command && each.sessions === size);
      const spreadOf = (name: Exclude<keyof Timing, "command">, digits: number) =>
        withSpread(
          own.map((each) => each[name]),
          digits,
        );
      const figures = [
        spreadOf("seconds", 2),
        spreadOf("ownCpuSeconds", 2),
        spreadOf("cpuSeconds", 2),
        spreadOf("slowestMs", 0),
      ];
      return [command, size.toLocaleString("en"), ...figures];
    }),
  );
  const head = [
    "command",
    "sessions",
    "time, s",
    "its CPU, s",
    "CPU of the sidecars, s",
    "slowest visit, ms",
  ];
  print(markdownTable(head, rows));
  return timings;
}

async function timeAll(sessions: number): Promise<Timing[]> {
  const site = await RedisSite.sealed(2, { mode: "unicast", hasDisks: true });
  const [first] = site.nodes as [SidecarProcess];
  const { directory } = site.cluster;
  const timings: Timing[] = [];
  const time = async (command: string, ...words: string[]) =>
    timings.push({ sessions, command, ...(await timeCommand(site.nodes, words)) });
  try {
    const client = await first.client();
    await pipelined(sessions, 200, (index) =>
      client.create(newId(), { cart, index }, { owner: `user-${index >> 1}`, ack: "all" }),
    );
    await site.cluster.converged();
    const file = join(directory, "backup.sessions");
    await time("list", "list");
    await time("list of all", "list", "--limit", String(sessions));
    await time("doctor", "doctor");
    await time("export", "export", file);
    await time("import, all unchanged", "import", file);
    await time("logout of one user", "logout", "user-7");
    await time("logout --all", "logout", "--all", "--yes");
    await Promise.all(site.nodes.map((node) => node.kill("SIGKILL")));
    for (const name of readdirSync(directory).filter((each) => each.startsWith("disk-")))
      rmSync(join(directory, name), { recursive: true });
    await Promise.all(site.nodes.map((node) => node.start()));
    await site.cluster.converged(0);
    await time("import, all restored", "import", file);
    return timings;
  } finally {
    await site.close();
  }
}

async function timeCommand(nodes: readonly SidecarProcess[], words: readonly string[]) {
  const cpuMicros = () => nodes.reduce((sum, { pid }) => sum + cpuMicrosOf(pid), 0);
  const clients = await Promise.all(nodes.map((node) => node.client()));
  const [beganMs, micros, own] = [performance.now(), cpuMicros(), childrenCpuSeconds()];
  const over = new AbortController();
  const running = runCommand([...words, "--socket", nodes[0]?.socket ?? ""]).finally(() =>
    over.abort(),
  );
  const [ending, ...slowest] = await Promise.all([
    running,
    ...clients.map((client) => visit(client, over.signal)),
  ]);
  const seconds = (performance.now() - beganMs) / 1_000;
  // A loaded machine makes `doctor` find problems.
  assert(ending.code === 0 || words[0] === "doctor", ending.stderr);
  const ownCpuSeconds = childrenCpuSeconds() - own;
  return {
    seconds,
    ownCpuSeconds,
    cpuSeconds: (cpuMicros() - micros) / 1e6,
    slowestMs: Math.max(...slowest),
  };
}

/** The CPU time of this process's children that have ended, which Linux counts in hundredths. */
function childrenCpuSeconds(): number {
  const fields = readFileSync("/proc/self/stat", "utf8").split(") ")[1]?.split(" ") ?? [];
  return (Number(fields[13]) + Number(fields[14])) / 100;
}

/** Returns the time of the slowest visit. */
async function visit(client: Client, over: AbortSignal): Promise<number> {
  let slowestMs = 0;
  for (; !over.aborted; await sleep(visitEveryMs)) {
    const [id, beganMs] = [newId(), performance.now()];
    await client.create(id, { cart }, { ack: "all" });
    await client.get(id);
    slowestMs = Math.max(slowestMs, performance.now() - beganMs);
  }
  return slowestMs;
}
