/**
 * Clients shorten, extend, replace and delete values, while a node is away for longer than their
 * lifetimes and than brief tombstones. It returns from its disk or from a partition. Meanwhile the
 * others restart, so that only replicated state can remember an end.
 */
import { Prng } from "../../../src/base/prng.ts";
import { classifier } from "../../../src/local/redis/sessions/eviction-classes.ts";
import { limits, useLimits } from "../../support/limits.ts";
import { MemoryBacking } from "../../support/replica/memory-backing.ts";
import { VirtualCluster } from "../../support/virtual-cluster.ts";
import { LifetimeModel } from "../judges/lifetime-model.ts";
import { grantedMs } from "../judges/model.ts";
import { hold } from "../judges/violation.ts";
import { SoakHost } from "../soak/soak-host.ts";
import { oneOf, prngFor } from "../world/chance.ts";

export interface LifetimeOptions {
  readonly seed: number;
  readonly nodes: number;
  readonly hasBacking: boolean;
}

export function drawLifetimes(seed: number, nodes?: number): LifetimeOptions {
  const prng = prngFor(seed, "lifetimes");
  return { seed, nodes: nodes ?? 2 + prng.below(3), hasBacking: prng.chance(0.25) };
}

/** What a write does to the value and to the TTL. Only those that set both may create a key. */
type Write = readonly [
  lines: string,
  value: "sets" | "keeps" | "ends",
  ttl?: "sets" | "keeps" | "removes",
];

const ofAnyKey: Write[] = [
  ["PEXPIRE $k $t", "keeps", "sets"],
  ["MULTI; PEXPIRE $k $t; EXEC", "keeps", "sets"],
  ["PERSIST $k", "keeps", "removes"],
  ["DEL $k", "ends"],
  ["MULTI; DEL $k; EXEC", "ends"],
];

const writes: Readonly<Record<string, readonly Write[]>> = {
  string: [
    ...ofAnyKey,
    ["SET $k $v PX $t", "sets", "sets"],
    ["SET $k $v", "sets", "removes"],
    ["SET $k $v; PEXPIRE $k $t", "sets", "sets"],
    ["SET $k $v KEEPTTL", "sets", "keeps"],
    ["DEL $k; SET $k $v NX PX $t", "sets", "sets"],
    ["MULTI; DEL $k; SET $k $v PX $t; EXEC", "sets", "sets"],
    ["SET draft $v PX $t; RENAME draft $k", "sets", "sets"],
    ["GETDEL $k", "ends"],
  ],
  hash: [
    ...ofAnyKey,
    ["HMSET $k f $v; PEXPIRE $k $t", "sets", "sets"],
    ["DEL $k; HSET $k f $v; PEXPIRE $k $t", "sets", "sets"],
    ["HDEL $k f; HSET $k f $v", "sets", "removes"],
    ["HSET $k f $v", "sets", "keeps"],
    ["HDEL $k f", "ends"],
  ],
  native: [
    ["destroy $k; create $k $v $t", "sets", "sets"],
    ["destroy $k; issue $k $v $t", "sets", "sets"],
    ["destroy $k; create $k $v 0", "sets", "removes"],
    ["set $k $v", "sets", "keeps"],
    ["touch $k - $t", "keeps", "sets"],
    ["destroy $k", "ends"],
  ],
};

const keys = Object.keys(writes).flatMap((kind) =>
  Array.from({ length: 20 }, (_, at) => `${kind}:${at}`),
);
const ttlsMs = [1_500, 8_000, 45_000, 200_000, 800_000, 3_600_000, 30 * 86_400_000];

export class Lifetimes {
  readonly model = new LifetimeModel();
  readonly #prng: Prng;
  readonly #cluster: VirtualCluster;
  readonly #hosts: readonly SoakHost[];
  #serving: readonly SoakHost[];
  /** The idle time and the absolute end of each native session. */
  readonly #natives = new Map<string, { idleMs: number; endMs: number }>();
  #values = 0;

  constructor({ seed, nodes, hasBacking }: LifetimeOptions) {
    this.#prng = new Prng(seed);
    const replica = { classify: classifier({ logoutRules: [], evictLast: [] }) };
    const backing = hasBacking ? { backing: new MemoryBacking() } : {};
    const cluster = new VirtualCluster({ seed, nodes, replica, ...backing });
    this.#cluster = cluster;
    this.#hosts = cluster.nodes.map((node) => new SoakHost(cluster, node, node.index < 2));
    this.#serving = this.#hosts;
  }

  async run(): Promise<void> {
    // As on a busy site, the writes of a partition cannot be repeated afterwards.
    useLimits({ repairRingDatagramsMax: 16 });
    try {
      for (const host of this.#hosts) this.#start(host);
      this.#settle();
      for (let round = 0; round < 3; round++) await this.#round();
    } finally {
      useLimits({});
      for (const host of this.#hosts) if (host.node.running) await host.stop("kill");
    }
  }

  async #round(): Promise<void> {
    const [prng, cluster] = [this.#prng, this.#cluster];
    const away = oneOf(prng, this.#hosts.slice(0, 2));
    const how = oneOf(prng, ["kill", "leave", "partition"] as const);
    await this.#work(80, 20_000);
    this.#serving = this.#hosts.filter((host) => host !== away);
    // The node may go between two commands of one request.
    await this.#write(async () => {
      if (how !== "partition") return await away.stop(how);
      cluster.linked = (from, to) => from !== away.node.index && to !== away.node.index;
    });
    await this.#work(100, oneOf(prng, [1_000, 30_000]));
    for (let half = 0; half < 2; half++) {
      this.#pass(oneOf(prng, [5_000, 20_000, 70_000, 140_000, 500_000]));
      if (this.#serving.length > 1 && prng.chance(0.4)) await this.#restartInTurn();
    }
    cluster.linked = () => true;
    if (how !== "partition") this.#start(away);
    for (let step = 0; step < 4; step++) {
      this.#pass(1_000);
      await this.#readAll();
    }
    this.#serving = this.#hosts;
    this.#settle();
    await this.#readAll();
  }

  async #restartInTurn(): Promise<void> {
    for (const host of this.#serving) {
      await host.stop("leave");
      this.#start(host);
      this.#settle();
    }
  }

  #start(host: SoakHost): void {
    host.start();
    // Its timer is a real one.
    host.garbage?.stop();
  }

  #settle(): void {
    const nodes = this.#serving.map(({ node }) => node);
    // Caches of a backing store need not hold the same.
    const isCache = this.#cluster.options.backing !== undefined;
    const isSettled = () =>
      nodes.every(
        ({ replica, digest }) =>
          replica.phase === "ready" && (isCache || digest === nodes[0]?.digest),
      );
    hold(this.#cluster.advanceUntil(isSettled, 120_000), "converges", () => "digests differ");
    this.#pass(limits.cautionMs + (isCache ? limits.backingUnsureMs : 0));
  }

  #pass(ms: number): void {
    for (let leftMs = ms; leftMs > 0; leftMs -= 10_000) {
      this.#cluster.advance(Math.min(leftMs, 10_000));
      for (const host of this.#serving) host.garbage?.step();
    }
  }

  async #work(count: number, forMs: number): Promise<void> {
    for (let left = count; left > 0; left--) {
      await this.#write();
      this.#pass(2 + (2 * this.#prng.fraction() * forMs) / count);
    }
  }

  async #write(afterFirst = async () => {}): Promise<void> {
    const [prng, cluster, { model }] = [this.#prng, this.#cluster, this];
    // A command may wait for a new coordinator, and its key must not expire meanwhile.
    const stateOf = (key: string) => model.at(key, cluster.nowMs, 2 * limits.leaseWaitMsMax);
    const key = oneOf(
      prng,
      keys.filter((each) => stateOf(each) !== undefined),
    );
    const [before, host, ttlMs] = [stateOf(key), oneOf(prng, this.#serving), oneOf(prng, ttlsMs)];
    const all = writes[key.split(":")[0] ?? ""] ?? [];
    const [lines, effect, ttl] = oneOf(
      prng,
      all.filter((each) => before || !each.includes("keeps")),
    );
    const value = effect === "sets" ? `v${this.#values++}` : (before?.value ?? "");
    const text = lines.replaceAll("$k", key).replace("$v", value).replace("$t", `${ttlMs}`);
    const sentMs = cluster.nowMs;
    const commands = text.split("; ").map((line) => line.split(" "));
    let isDone = true;
    for (const command of commands) {
      if (key.startsWith("native")) this.#runNative(host, command);
      else {
        const [reply] = await host.send([command]);
        // A draft may expire while its RENAME waits for a lease.
        isDone = reply !== "-ERR no such key";
        hold(!isDone || !String(reply).startsWith("-"), "is-answered", () => `${text}: ${reply}`);
      }
      if (command === commands[0]) await afterFirst();
    }
    // Other nodes would show the earlier TTL for a while.
    host.node.replica.renewals.flush(host.node.now.wallMs);
    host.node.wake();
    const lengthMs = ttl === "sets" ? ttlMs : Infinity;
    let end = { fromMs: sentMs + lengthMs - 1, toMs: cluster.nowMs + lengthMs + 1 };
    const native = this.#natives.get(key);
    if (native !== undefined) {
      const { idleMs, endMs } = native;
      const toMs = idleMs ? cluster.nowMs + idleMs + Math.min(grantedMs(idleMs), 1_000) : Infinity;
      end = {
        fromMs: Math.min(sentMs + (idleMs || Infinity), endMs) - 1,
        toMs: Math.min(toMs, endMs) + 1,
      };
    } else if (ttl === "keeps" && before) end = before;
    if (isDone) model.wrote(key, text, sentMs, effect === "ends" ? null : { ...end, value });
  }

  #runNative(
    { node }: SoakHost,
    [verb, id = "", value = "", time]: readonly string[],
  ): string | null {
    const outcome = node.resolve(id);
    this.#cluster.advanceUntil(() => outcome() !== undefined, 20_000);
    hold(outcome() === "known", "is-answered", () => `${verb} ${id}: ${outcome()}`);
    const [{ sessions }, { now }, ms] = [node.replica, node, Number(time)];
    const values = [{ name: "v", value }];
    if (verb === "destroy") sessions.destroy(id, now, { isConfirmed: true });
    else if (verb === "set") sessions.set(id, values, { idleMs: undefined, absoluteMs: 0 }, now);
    else if (verb === "touch") {
      sessions.touch(id, ms, now);
      Object.assign(this.#natives.get(id) ?? {}, { idleMs: ms });
    } else if (verb !== "get") {
      const [idleMs, absoluteMs] = verb === "issue" ? [0, ms] : [ms, 0];
      sessions.create(id, values, { idleMs, absoluteMs }, now);
      this.#natives.set(id, { idleMs, endMs: this.#cluster.nowMs + (absoluteMs || Infinity) });
    }
    node.wake();
    const session = sessions.get(id, now);
    return session ? (session.attributes.find(({ name }) => name === "v")?.value ?? "") : null;
  }

  async #readAll(): Promise<void> {
    for (const host of this.#serving) {
      for (const key of keys) {
        const sentMs = this.#cluster.nowMs;
        const [value] = key.startsWith("native")
          ? [this.#runNative(host, ["get", key])]
          : await host.send([key.startsWith("hash") ? ["HGET", key, "f"] : ["GET", key]]);
        this.model.read(key, value as string | null, host.node.index, sentMs, this.#cluster.nowMs);
      }
    }
  }
}
