/**
 * Three nodes serve a site for three days of virtual time, with the default limits. Each day has a
 * deploy and a crash. The third day must cost what the second did.
 *
 *     node --expose-gc test/simulation/soak/soak.ts [MINUTES_PER_DAY]
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { setImmediate as turn } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { Prng } from "../../../src/base/prng.ts";
import { loadConfiguration } from "../../../src/configuration/configuration.ts";
import { storeWarnings, tombstoneWarnings } from "../../../src/daemon/health/store-warnings.ts";
import { classifier } from "../../../src/local/redis/sessions/eviction-classes.ts";
import { VirtualCluster } from "../../support/virtual-cluster.ts";
import { SoakHost } from "./soak-host.ts";
import { expectReplies, SoakSite, type Step, stepMs } from "./soak-site.ts";

/** What a day has cost. All but the last three are the same in each run. */
export interface Day {
  readonly storeBytes: number;
  /** The tombstones and expired records that are kept, and the stubs of dropped ones. */
  readonly ends: number;
  readonly diskBytes: number;
  readonly datagramsPerCommand: number;
  /** What a node without a disk receives at its start. */
  readonly joinRecords: number;
  /** Relative to a fixed piece of work that ran in between, since the machine's speed varies. */
  readonly cpuPerCommand: number;
  readonly joinCpu: number;
  readonly processBytes: number;
}

const stubBytes = 32;

export class Soak {
  readonly #cluster: VirtualCluster;
  readonly #hosts: readonly [SoakHost, SoakHost, SoakHost];
  readonly #site: SoakSite;
  readonly #dayMs: number;

  /** With a shorter day, the retention and the bounds on what accumulates in a day shrink too. */
  constructor(dayMs: number) {
    const { sessions } = loadConfiguration({ environment: {}, flags: {} }).configuration;
    const share = dayMs / sessions.tombstoneRetentionMs;
    const replica = {
      bytesMax: sessions.bytesMax,
      countMax: sessions.countMax,
      tombstonesMax: Math.floor(sessions.tombstonesMax * share),
      stubsMax: Math.floor(sessions.stubsMax * share),
      tombstoneRetentionMs: dayMs,
      deferRenewals: sessions.deferRenewals,
      classify: classifier({ logoutRules: [], evictLast: [] }),
    };
    const cluster = new VirtualCluster({ seed: 1, nodes: 3, replica });
    const host = (index: number) => new SoakHost(cluster, cluster.node(index), index === 0);
    this.#cluster = cluster;
    this.#hosts = [host(0), host(1), host(2)];
    this.#site = new SoakSite(new Prng(1), Math.min(1_440, dayMs / 4_000));
    this.#dayMs = dayMs;
  }

  async run(report: (day: Day) => void = () => {}): Promise<Day[]> {
    for (const host of this.#hosts) host.start();
    this.#cluster.advance(10_000);
    const days: Day[] = [];
    for (const victim of this.#hosts) {
      days.push(await this.#day(victim));
      report(days.at(-1) as Day);
    }
    for (const host of this.#hosts) await host.stop("kill");
    return days;
  }

  async #day(victim: SoakHost): Promise<Day> {
    const served = await this.#serve();
    const { store } = this.#hosts[1].node.replica;
    const storeBytes =
      store.memory.chargedBytes + (store.stubs.size + store.stubs.dead) * stubBytes;
    const ends = store.tombstoneCount + store.stubs.dead;
    // Memory outside the heap is released some turns after its owner.
    for (let round = 0; round < 5; round++) await turn(globalThis.gc?.());
    const { heapUsed, arrayBuffers } = process.memoryUsage();
    const processBytes = heapUsed + arrayBuffers - this.#hosts[0].diskBytes;
    await this.#crash(victim);
    const received: number[] = [];
    let joinCpu = 0;
    for (const host of this.#hosts) {
      await host.stop("leave");
      const { records, cpu } = await this.#join(host);
      received.push(records);
      joinCpu += cpu / this.#hosts.length;
    }
    // What the node with a disk receives varies by a factor of two from one start to the next.
    const [withDisk = 0, ...others] = received;
    const joinRecords = Math.max(...others);
    assert(withDisk < joinRecords, "a disk spares a node some of the transfer");
    return { ...served, joinRecords, joinCpu, storeBytes, ends, processBytes };
  }

  async #serve(): Promise<Pick<Day, "diskBytes" | "datagramsPerCommand" | "cpuPerCommand">> {
    const [cluster, site, [withDisk]] = [this.#cluster, this.#site, this.#hosts];
    const before = { datagrams: cluster.datagrams, commands: site.commands, cpu: cpuMicros() };
    const steps = this.#dayMs / stepMs;
    let [diskBytes, controlMicros] = [0, 0];
    for (let step = 0; step < steps; step++) {
      const endMs = cluster.nowMs + stepMs;
      await site.step(this.#hosts);
      cluster.advance(Math.max(0, endMs - cluster.nowMs));
      withDisk.flushDisk();
      diskBytes += withDisk.diskBytes / steps;
      controlMicros += timeControl();
    }
    const commands = site.commands - before.commands;
    const cpu = cpuMicros() - before.cpu - controlMicros;
    return {
      diskBytes,
      datagramsPerCommand: (cluster.datagrams - before.datagrams) / commands,
      cpuPerCommand: cpu / commands / (controlMicros / steps),
    };
  }

  /** What a node has acknowledged survives it, also under names that were deleted long ago. */
  async #crash(victim: SoakHost): Promise<void> {
    const names = this.#site.oldNames(20);
    const take =
      (reply: string | null) =>
      (name: string): Step => [reply, "SET", name, "1", "NX", "EX", "60"];
    await expectReplies(victim, names.map(take("+OK")));
    await victim.stop("kill");
    this.#cluster.advance(5_000);
    const survivors = this.#hosts.filter((host) => host !== victim);
    for (const host of survivors) {
      const { replica, now } = host.node;
      await expectReplies(host, names.map(take(null)));
      await this.#site.step(survivors);
      await this.#site.checkUsers(host);
      assert.deepEqual([...storeWarnings(replica), ...tombstoneWarnings(replica, now.wallMs)], []);
      assert.equal(replica.store.isIncomplete, false);
    }
    await this.#join(victim);
  }

  /** A join takes no virtual time to speak of. On real nodes its time is that of its work. */
  async #join(host: SoakHost): Promise<{ records: number; cpu: number }> {
    const cluster = this.#cluster;
    // The garbage of the node that has just ended would be charged to this join or not, by chance.
    globalThis.gc?.();
    const beforeMicros = cpuMicros();
    const controls: number[] = [];
    host.start();
    while (!cluster.ready) {
      assert(controls.push(timeControl()) < 60_000, "the node joins");
      cluster.advance(2);
    }
    const controlMicros = controls.reduce((sum, micros) => sum + micros, 0);
    const cpu = (cpuMicros() - beforeMicros - controlMicros) / (controlMicros / controls.length);
    const { recordsReceived, stubsReceived } = host.node.replica.counters.reconcile;
    assert(
      cluster.advanceUntil(() => cluster.converged, 60_000),
      "the nodes agree",
    );
    await this.#site.checkUsers(host);
    return { records: recordsReceived + stubsReceived, cpu };
  }
}

function cpuMicros(): number {
  const { user, system } = process.cpuUsage();
  return user + system;
}

function timeControl(): number {
  const before = cpuMicros();
  for (let round = 0; round < 100; round++) createHash("md5").update(`${round}`).digest("hex");
  return cpuMicros() - before;
}

/** Returns those of the figures that have grown by more than a tenth on the last day. */
export function grown(days: readonly Day[], figures: readonly (keyof Day)[]): string[] {
  const [before, last] = days.slice(-2) as [Day, Day];
  return figures
    .filter((figure) => last[figure] > 1.1 * before[figure])
    .map((figure) => `${figure} has grown from ${before[figure]} to ${last[figure]}`);
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const print = (line: string) => process.stdout.write(`${line}\n`);
  const show = (day: Day) =>
    Object.entries(day).map(([name, value]) => `${name} ${Number(value.toPrecision(3))}`);
  const soak = new Soak(Number(process.argv[2] ?? 1_440) * 60_000);
  const days = await soak.run((day) => print(show(day).join(", ")));
  const faults = grown(days, Object.keys(days[0] ?? {}) as (keyof Day)[]);
  print(faults.join("\n") || "PASSED");
  process.exitCode = faults.length > 0 ? 1 : 0;
}
