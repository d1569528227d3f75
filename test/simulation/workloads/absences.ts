/**
 * Users log in, save and log out while some nodes are away: paused with any of their clocks stopped,
 * restarted behind a partition, split up, switched off, or put back to an old disk. Absences and
 * lifetimes lie on both sides of the retention. Afterwards every node has to show what one server
 * that saw all writes would, and may announce no other ends.
 */
import { Prng } from "../../../src/base/prng.ts";
import { classifier } from "../../../src/local/redis/sessions/eviction-classes.ts";
import { limits, useLimits } from "../../support/limits.ts";
import { MemoryBacking } from "../../support/replica/memory-backing.ts";
import { VirtualCluster } from "../../support/virtual-cluster.ts";
import { EventWatch } from "../judges/event-watch.ts";
import { LifetimeModel } from "../judges/lifetime-model.ts";
import { hold } from "../judges/violation.ts";
import { SoakHost } from "../soak/soak-host.ts";
import { oneOf, prngFor, scaled } from "../world/chance.ts";

const stories = [
  "pause",
  "restart in a partition",
  "long pause",
  "long split",
  "long history",
  "downtime",
] as const;

export interface AbsenceOptions {
  readonly seed: number;
  readonly nodes: number;
  readonly story: (typeof stories)[number];
  readonly storage: "none" | "disks" | "backing";
  readonly isUnicast: boolean;
  readonly loss: number;
}

export function drawAbsences(seed: number, nodes?: number): AbsenceOptions {
  const prng = prngFor(seed, "absences");
  const story = stories[seed % stories.length] as AbsenceOptions["story"];
  return {
    seed,
    nodes: nodes ?? oneOf(prng, [2, 2, 3, 3, 3, 4, 5, 8]),
    story,
    storage:
      story === "long history" || story === "downtime"
        ? "disks"
        : oneOf(prng, ["none", "none", "disks", "backing"] as const),
    isUnicast: prng.chance(0.4),
    loss: oneOf(prng, [0, 0, 0.02]),
  };
}

const shortRetentionMs = 40_000;
const visitMs = 20_000;
const downtimeCountMax = 140;
const dayMs = 86_400_000;
const lifetimesMs = [20_000, 100_000, 300_000, 14 * dayMs, 14 * dayMs, 60 * dayMs, Infinity];

export class Absences {
  readonly model = new LifetimeModel();
  readonly #options: AbsenceOptions;
  readonly #prng: Prng;
  readonly #cluster: VirtualCluster;
  readonly #hosts: readonly SoakHost[];
  readonly #keys: string[] = [];
  readonly #images = new Map<SoakHost, () => void>();
  readonly #events: readonly EventWatch[];
  /** The keys that are being written, or were written in a partition that is yet to be merged. */
  readonly #inDoubt = new Set<string>();
  #isSplit = false;
  #values = 0;

  constructor(options: AbsenceOptions) {
    const { seed, nodes, story, storage, isUnicast, loss } = options;
    this.#options = options;
    this.#prng = new Prng(seed);
    const replica = {
      classify: classifier({ logoutRules: [], evictLast: [] }),
      tombstoneRetentionMs: story.startsWith("long") ? shortRetentionMs : dayMs,
      discoveryMs: 3_000,
      isOnDisk: () => storage === "disks",
      ...(story === "downtime" && { countMax: downtimeCountMax }),
      ...(isUnicast && { mode: "unicast" as const, seeds: ["all"] }),
    };
    const backing = storage === "backing" ? { backing: new MemoryBacking() } : {};
    const cluster = new VirtualCluster({ seed, nodes, replica, faults: { loss }, ...backing });
    cluster.resolve = () => cluster.nodes.map(({ address }) => address);
    this.#cluster = cluster;
    this.#hosts = cluster.nodes.map((node) => new SoakHost(cluster, node, storage === "disks"));
    this.#events = this.#hosts.map((host, index) => {
      const events = new EventWatch(this.model, index);
      host.observer = (key, change) =>
        events.told(key, change, cluster.nowMs, this.#inDoubt.has(key));
      return events;
    });
  }

  async run(): Promise<void> {
    // As on a busy site, the writes of a partition cannot be repeated afterwards.
    useLimits({ repairRingDatagramsMax: 16 });
    try {
      for (const host of this.#hosts) this.#start(host);
      if (this.#options.storage === "disks") this.#keepFlushing();
      this.#settle();
      for (let round = 0; round < (this.#options.story === "long history" ? 5 : 2); round++) {
        await this.#logIn(this.#hosts, 30);
        this.#cluster.advance(limits.cautionMs);
        await this.#tell();
        this.#settle();
        this.#isSplit = false;
        this.#inDoubt.clear();
        for (const host of this.#hosts) for (const key of this.#keys) await this.#read(host, key);
      }
    } finally {
      useLimits({});
      for (const host of this.#hosts) if (host.node.running) await host.stop("kill");
    }
  }

  #keepFlushing(): void {
    for (const host of this.#hosts) if (!host.node.isPaused) host.flushDisk();
    this.#cluster.at(this.#cluster.nowMs + 500, () => this.#keepFlushing());
  }

  #tell(): Promise<void> {
    const prng = this.#prng;
    const { story } = this.#options;
    if (story === "pause") return this.#pause(scaled(prng, 300, 60_000));
    if (story === "long pause") return this.#pause(shortRetentionMs + 20_000);
    if (story === "downtime") return this.#downtime();
    if (story === "restart in a partition") return this.#restartInPartition();
    if (story === "long split" || prng.chance(0.2)) return this.#split();
    return this.#images.size > 0 && prng.chance(0.5) ? this.#bootOldImage() : this.#startCold();
  }

  /** Returns a random part of the hosts, and the rest. */
  #divide(count: number): [SoakHost[], SoakHost[]] {
    const rest = [...this.#hosts];
    const part = Array.from({ length: count }, () => rest.splice(this.#prng.below(rest.length), 1));
    return [part.flat(), rest];
  }

  /** Several virtual machines may be paused together, even most of them. */
  async #pause(ms: number): Promise<void> {
    const [prng, cluster] = [this.#prng, this.#cluster];
    const count = prng.chance(0.7) ? 1 : 1 + prng.below(this.#hosts.length - 1);
    const [paused, awake] = this.#divide(count);
    const running = oneOf(prng, ["neither", "neither", "wall", "monotonic", "both"] as const);
    const wakeMs = cluster.nowMs + ms;
    for (const { node } of paused) node.pause(ms, running, oneOf(prng, [0, 0, 20, 10_000]));
    const changed: string[] = [];
    while (changed.length < 15 && cluster.nowMs < wakeMs - 50) {
      changed.push(await this.#change(oneOf(prng, awake), oneOf(prng, this.#alive())));
      cluster.advance(Math.min(200, ms / 30));
    }
    const restarts = ms > 30_000 && awake.length > 1 && prng.chance(0.5);
    if (restarts) await this.#restart(awake.slice(1));
    cluster.advance(Math.max(0, wakeMs - cluster.nowMs));
    const host = paused[0] as SoakHost;
    // If no clock shows the pause, a peer's datagram does. A peer that has restarted needs more than one.
    const known = restarts ? awake.slice(0, 1) : awake;
    const hasHeard = () => known.some(({ node }) => host.node.arrivalMsFrom(node) >= wakeMs - 50);
    if (running === "neither") hold(cluster.advanceUntil(hasHeard, 5_000), "wakes", () => "deaf");
    for (const key of changed) {
      await this.#read(host, key);
      if (this.model.at(key, cluster.nowMs, 10_000)) await this.#change(host, key);
      cluster.advance(prng.below(200));
    }
  }

  /**
   * Visitors come and go, more than would fit together. One node is then off for longer than the TTL
   * of its users, who go on elsewhere, and joins slowly. At last all nodes restart.
   */
  async #downtime(): Promise<void> {
    const [prng, cluster] = [this.#prng, this.#cluster];
    const [[away], others] = this.#divide(1) as [[SoakHost], SoakHost[]];
    const save = (key: string) => this.#change(oneOf(prng, others), key, "save", visitMs);
    const visitors = (count: number) => Array.from({ length: count }, () => this.#newKey("sess"));
    for (let wave = 0; wave < 4; wave++) {
      for (const key of visitors(downtimeCountMax / 4)) await save(key);
      cluster.advance(wave < 3 ? visitMs + limits.cautionMs : 1_000);
    }
    const users = this.#keys.slice(-10);
    await away.stop(oneOf(prng, ["kill", "leave"] as const));
    for (let left = 3; left > 0; left--) {
      for (const key of users) await save(key);
      cluster.advance(visitMs / 2);
    }
    for (const key of users) await save(key);
    cluster.faults.delayMs = oneOf(prng, [0.2, 50, 400]);
    this.#start(away);
    cluster.advance(limits.cautionMs);
    cluster.faults.delayMs = 0.2;
    this.#settle();
    for (const host of this.#hosts) await host.stop("kill");
    for (const host of this.#hosts) this.#start(host);
    this.#settle();
    for (const { node } of this.#hosts) {
      const { evicted } = node.replica.counters.store;
      hold(evicted === 0, "what-fitted-fits-again", () => `node ${node.index} evicts ${evicted}`);
    }
  }

  async #restartInPartition(): Promise<void> {
    const [prng, cluster] = [this.#prng, this.#cluster];
    const [cut] = this.#divide(prng.chance(0.7) ? 1 : this.#hosts.length >> 1);
    const isOneWay = cut.length === 1 && prng.chance(0.25);
    this.#cut(cut, isOneWay);
    cluster.at(cluster.nowMs + scaled(prng, 8_000, 60_000), () => this.#cut([]));
    cluster.advance(prng.below(3_000));
    for (let left = 10; left > 0; left--) {
      await this.#change(oneOf(prng, cut), oneOf(prng, this.#alive()));
    }
    for (const host of cut) await host.stop("leave");
    for (const host of cut) this.#start(host);
    cluster.advance(60_000);
  }

  /** Two or three sides serve their own users, or nobody. */
  async #split(): Promise<void> {
    const [prng, cluster] = [this.#prng, this.#cluster];
    const [small, rest] = this.#divide(1 + prng.below(this.#hosts.length >> 1));
    const sides =
      rest.length > 1 && prng.chance(0.5) ? [small, rest.splice(1), rest] : [small, rest];
    const sideOf = (index: number) =>
      sides.find((side) => side.some(({ node }) => node.index === index));
    const old = this.#alive();
    this.#isSplit = true;
    cluster.linked = (from, to) => sideOf(from) === sideOf(to);
    cluster.advance(2_000);
    const serving = sides.filter((side) => side === rest || prng.chance(0.7));
    for (const key of old.slice(0, 20)) {
      await this.#change(oneOf(prng, oneOf(prng, serving)), key);
      cluster.advance(500);
    }
    for (let steps = oneOf(prng, [2, 12, 12, 30]); steps > 0; steps--) {
      for (const side of serving) await this.#logIn(side, 1);
      cluster.advance(5_000);
    }
    const hasDisks = this.#options.storage === "disks";
    for (const side of sides) {
      if ((side.length > 1 || hasDisks) && prng.chance(0.5)) await this.#restart(side);
    }
    // A reboot may be what mends the network.
    const rebooted = hasDisks && prng.chance(0.5) ? oneOf(prng, this.#hosts) : undefined;
    await rebooted?.stop("kill");
    this.#cut([]);
    if (rebooted !== undefined) this.#start(rebooted);
    cluster.advance(25_000);
  }

  /** The nodes stop one by one while users go on. They start in any order, one maybe with a wrong clock. */
  async #startCold(): Promise<void> {
    const [prng, cluster, { length }] = [this.#prng, this.#cluster, this.#hosts];
    const [stopping] = this.#divide(length);
    for (const host of stopping) {
      for (let left = 4; left > 0; left--) await this.#change(host, oneOf(prng, this.#alive()));
      await this.#logIn([host], 3);
      cluster.advance(scaled(prng, 1_000, 2 * shortRetentionMs));
      await host.stop(oneOf(prng, ["kill", "leave"] as const));
      if (!this.#images.has(host)) this.#images.set(host, host.image());
      cluster.advance(limits.cautionMs);
    }
    cluster.advance(scaled(prng, 1_000, 10 * shortRetentionMs));
    // Without a list of peers, the node that stopped last waits for no other, and trusts its clock.
    const { node } = oneOf(prng, this.#options.isUnicast ? stopping : stopping.slice(0, -1));
    node.machineAheadMs = oneOf(prng, [0, 0, 7_200_000, -7_200_000]);
    for (const host of this.#divide(length)[0]) {
      this.#start(host);
      cluster.advance(prng.below(2_000 / length));
    }
    this.#settle();
    node.machineAheadMs = 0;
  }

  /** A host gets an old copy of its disk, with which it may first run alone. */
  async #bootOldImage(): Promise<void> {
    const [host, putBack] = oneOf(this.#prng, [...this.#images]);
    await host.stop("leave");
    putBack();
    this.#events[host.node.index]?.forget();
    if (this.#prng.chance(0.5)) {
      this.#cut([host]);
      // A disk that was the last to stop names no member, so the node cannot know that it is cut off.
      for (const key of this.#keys) this.#inDoubt.add(key);
    }
    this.#start(host);
    this.#cluster.advance(10_000);
    if (this.#prng.chance(0.5)) await this.#restart([host]);
    this.#cut([]);
    this.#cluster.advance(25_000);
  }

  /** With `isOneWay`, the side still hears the others. */
  #cut(side: readonly SoakHost[], isOneWay = false): void {
    const has = (index: number) => side.some(({ node }) => node.index === index);
    this.#isSplit ||= side.length > 0;
    this.#cluster.linked = (from, to) => has(from) === has(to) || (isOneWay && has(to));
  }

  async #restart(hosts: readonly SoakHost[]): Promise<void> {
    for (const host of hosts.slice(0, 3)) {
      await host.stop("leave");
      this.#start(host);
      const isReady = () => host.node.replica.phase === "ready";
      hold(this.#cluster.advanceUntil(isReady, 20_000), "joins", () => `${host.node.index}`);
      this.#cluster.advance(1_000);
    }
  }

  #start(host: SoakHost): void {
    host.start();
    // Its timer is a real one.
    host.garbage?.stop();
  }

  #settle(): void {
    const cluster = this.#cluster;
    // Caches of a backing store need not hold the same.
    const isCache = this.#options.storage === "backing";
    const isSettled = () => cluster.ready && (isCache || cluster.converged);
    hold(cluster.advanceUntil(isSettled, 60_000), "converges", () => "digests differ");
    cluster.advance(limits.cautionMs + (isCache ? limits.backingUnsureMs : 0));
  }

  #alive(): string[] {
    return this.#keys.filter((key) => this.model.at(key, this.#cluster.nowMs, 60_000));
  }

  async #logIn(hosts: readonly SoakHost[], count: number): Promise<void> {
    for (let left = count; left > 0; left--) {
      // The deletion of other keys needs a coordinator, which a mute node does not reach.
      const isOther = this.#options.story.startsWith("long") && this.#prng.chance(0.3);
      await this.#change(
        oneOf(this.#prng, hosts),
        this.#newKey(isOther ? "other" : "sess"),
        "save",
      );
    }
  }

  #newKey(prefix: string): string {
    const key = `${prefix}:${String(this.#keys.length).padStart(32, "a")}`;
    this.#keys.push(key);
    return key;
  }

  async #change(
    host: SoakHost,
    key: string,
    kind = oneOf(this.#prng, ["save", "delete", "delete", "shorten"] as const),
    savedMs?: number,
  ): Promise<string> {
    this.#inDoubt.add(key);
    const sentMs = this.#cluster.nowMs;
    const value = kind === "save" ? `v${this.#values++}` : this.model.at(key, sentMs)?.value;
    const ttlMs = kind === "save" ? (savedMs ?? oneOf(this.#prng, lifetimesMs)) : 3_000;
    const command = {
      save: ["SET", key, `${value}`, ...(ttlMs < Infinity ? ["PX", `${ttlMs}`] : [])],
      delete: ["DEL", key],
      shorten: ["PEXPIRE", key, `${ttlMs}`],
    }[kind];
    const [reply] = await host.send([command]);
    const what = `${command.join(" ")} on ${host.node.index}`;
    // As the manual says, a cut-off node that knows of a missed write refuses until its peers are down.
    const isCutOff = this.#hosts.some(
      ({ node }) => !this.#cluster.linked(host.node.index, node.index),
    );
    if (isCutOff && String(reply).includes("may have missed writes")) return key;
    hold(!String(reply).startsWith("-"), "is-answered", () => `${what}: ${reply}`);
    // The times of nodes may differ by this much without a step.
    const slackMs = limits.clockDriftMsMax;
    const end = { fromMs: sentMs + ttlMs - slackMs, toMs: this.#cluster.nowMs + ttlMs + slackMs };
    const isOver = kind === "delete" || value === undefined;
    this.model.wrote(key, what, sentMs, isOver ? null : { ...end, value });
    if (!this.#isSplit) this.#inDoubt.delete(key);
    return key;
  }

  async #read(host: SoakHost, key: string): Promise<void> {
    const sentMs = this.#cluster.nowMs;
    const [value] = await host.send([["GET", key]]);
    this.model.read(key, value as string | null, host.node.index, sentMs, this.#cluster.nowMs);
  }
}
