import { parseArgs } from "node:util";
import { benchApps } from "./apps/apps.ts";
import { benchEveryday } from "./apps/everyday.ts";
import { benchOptimisations } from "./apps/optimisations.ts";
import { benchPages } from "./apps/pages.ts";
import { benchFailover } from "./failover/failover.ts";
import { benchDeploys } from "./faults/deploys.ts";
import { benchFlood } from "./faults/flood.ts";
import { benchRestarts } from "./faults/restarts.ts";
import { benchSlowNode } from "./faults/slow-node.ts";
import { benchCalls } from "./local/calls.ts";
import { benchCollections } from "./local/collections.ts";
import { benchCommands } from "./local/commands.ts";
import { benchLocal } from "./local/local.ts";
import { describeMachine } from "./measure.ts";
import { benchLargeSessions } from "./replication/large-sessions.ts";
import { benchReconcile } from "./replication/reconcile.ts";
import { benchLoss, benchReplication } from "./replication/replication.ts";
import { benchScale } from "./scale.ts";
import { benchBacking } from "./storage/backing.ts";
import { benchDisk } from "./storage/disk.ts";
import { benchMemory } from "./storage/memory.ts";
import { benchMonth } from "./storage/month.ts";
import { benchOperator } from "./storage/operator.ts";
import { benchLogouts } from "./stores/logouts.ts";
import { benchStores } from "./stores/stores.ts";

/**
 * `npm run bench -- <one of benches> [--quick] [--json]`. Figures are medians with their spread;
 * `--quick` only shows that the bench runs. With `--json` the last line is one object.
 * `replication --loss 0.1` holds a cluster that loses a tenth of all datagrams against one that
 * loses none, and takes `--pairs` and `--checkout`; `memory` and `reconcile` take `--sessions 10000000`.
 * `deploys` takes `--checkout DIRECTORY` to run the sidecar of another built checkout,
 * `--deploys 4,5` to run only those, and `--redis` to keep the sessions in a Redis.
 * `pages` takes `--checkout`, `--libraries php,spring`, `--sizes 300,8192`, `--saves 1,10`,
 * `--pairs 5`, `--disks` and `--seconds`. A run of under a second would leave out the batch of its renewals.
 * `stores` takes `--stores express,hono`, `--sizes small,large`, `--rows view,save,login,reload`,
 * `--parts cpu,zones`, `--seconds` for each store, `--pairs` for the least number, `--checkout ONE,OTHER` and `--profile DIRECTORY`.
 * `commands` takes `--rows get,incr`, `--sessions` for the number of keys, `--pairs` and `--checkout`.
 * `optimisations` takes `--rows differences` and `--pairs`.
 * `large-sessions` takes `--nodes`, `--modes`, `--faults none,100mbit,lossy,no-fragments,loaded`, `--sizes`,
 * `--parallel 50`, `--pairs`, `--disks` and `--checkout`.
 * `calls` takes `--rows "get;Express, save"`, `--pairs` and `--sessions`.
 * `operator` takes `--sessions 20000,200000` and `--pairs`.
 * `month` takes `--seconds` for the TTL, `--pairs` and `--checkout`.
 * `scale` takes `--nodes`, `--modes unicast,multicast`, `--faults requests,freeze` and `--checkout`.
 * `slow-node` takes `--faults deaf,distant`, `--nodes`, `--pairs` and `--checkout`, and
 * `everyday` takes `--nodes`, `--pairs`, `--seconds`, `--warm-up SECONDS`, `--rows read,save`,
 * `--parts cpu,latency`, `--checkout`, `--disks` and `--backing`.
 * `failover` takes `--rows sessioncast,locks`, `--faults crash,silent,partition,none`, `--pairs`,
 * `--seconds`, `--parallel 4`, `--chart FILE` and `--checkout`.
 */
const { values, positionals } = parseArgs({
  options: {
    help: { type: "boolean" },
    quick: { type: "boolean" },
    json: { type: "boolean" },
    nodes: { type: "string" },
    loss: { type: "string" },
    seconds: { type: "string" },
    restarts: { type: "string" },
    sessions: { type: "string" },
    checkout: { type: "string" },
    deploys: { type: "string" },
    faults: { type: "string" },
    modes: { type: "string" },
    libraries: { type: "string" },
    stores: { type: "string" },
    profile: { type: "string" },
    sizes: { type: "string" },
    saves: { type: "string" },
    pairs: { type: "string" },
    rows: { type: "string" },
    parts: { type: "string" },
    "warm-up": { type: "string" },
    parallel: { type: "string" },
    chart: { type: "string" },
    redis: { type: "boolean" },
    disks: { type: "boolean" },
    backing: { type: "boolean" },
  },
  allowPositionals: true,
});
const quick = values.quick === true;
const print = (line: string) => process.stdout.write(`${line}\n`);
const nodes = values.nodes?.split(",").map(Number) ?? (quick ? [2] : [2, 4, 8]);

const replication = {
  nodes,
  repeats: Number(values.pairs ?? (quick ? 1 : 5)),
  updates: quick ? 20_000 : 200_000,
  loneWrites: quick ? 200 : 2_000,
};

const benches: Record<string, () => Promise<readonly unknown[]>> = {
  everyday: () =>
    benchEveryday(
      {
        nodes,
        rounds: Number(values.pairs ?? (quick ? 1 : 3)),
        pages: 250 * Number(values.seconds ?? (quick ? 0.2 : 4)),
        checkout: values.checkout,
        samples: quick ? 10 : 1_000,
        sessions: quick ? 200 : 10_000,
        warmUpMs: 1_000 * Number(values["warm-up"] ?? (quick ? 0 : 60)),
        rows: values.rows?.split(","),
        parts: values.parts?.split(","),
        hasDisks: values.disks === true,
        isBacked: values.backing === true,
      },
      print,
    ),
  failover: () =>
    benchFailover(
      {
        rows:
          values.rows?.split(",") ??
          (quick ? ["locks", "sentinel-1000", "control", "tomcat", "tomcat-async"] : undefined),
        faults:
          values.faults?.split(",") ??
          (quick ? ["crash", "partition"] : ["silent", "crash", "partition"]),
        repeats: Number(values.pairs ?? 1),
        parallel: Number(values.parallel ?? 1),
        faultMs: 1_000 * Number(values.seconds ?? (quick ? 3 : 10)),
        warmUpSaves: quick ? 3 : 12,
        chart: values.chart,
        checkout: values.checkout,
      },
      print,
    ),
  apps: () => benchApps(quick ? 5 : 100, print),
  logouts: () => benchLogouts(quick ? 5 : 200, print),
  stores: () =>
    benchStores(
      {
        stores: values.stores?.split(","),
        sizes: values.sizes?.split(",") ?? (quick ? ["small"] : undefined),
        rows: values.rows?.split(","),
        parts: values.parts?.split(","),
        pairsMin: Number(values.pairs ?? (quick ? 1 : 5)),
        share: quick ? 0 : 1,
        storeMs: 1_000 * Number(values.seconds ?? (quick ? 0 : 32)),
        checkouts: values.checkout?.split(",") ?? [],
        profile: values.profile,
      },
      print,
    ),
  pages: () =>
    benchPages(
      {
        libraries: values.libraries?.split(","),
        sizes:
          values.sizes?.split(",").map(Number) ?? (quick ? [2_048] : [300, 2_048, 8_192, 65_536]),
        savesEvery: values.saves?.split(",").map(Number) ?? (quick ? [1] : [1, 10]),
        pairs: Number(values.pairs ?? (quick ? 1 : 5)),
        sliceMs: 1_000 * Number(values.seconds ?? (quick ? 0.1 : 2)),
        warmUpPages: quick ? 0 : 40_000,
        sessionsMax: quick ? 200 : 5_000,
        checkout: values.checkout,
        disks: values.disks === true,
      },
      print,
    ),
  optimisations: () =>
    benchOptimisations(
      {
        rows: values.rows?.split(","),
        pairs: Number(values.pairs ?? (quick ? 1 : 15)),
        sliceMs: quick ? 100 : 700,
      },
      print,
    ),
  replication: () =>
    values.loss === undefined
      ? benchReplication(replication, print)
      : benchLoss({ ...replication, loss: Number(values.loss), checkout: values.checkout }, print),
  "slow-node": () =>
    benchSlowNode(
      {
        faults: values.faults?.split(",") ?? (quick ? ["distant"] : undefined),
        nodes: Number(values.nodes ?? 4),
        repeats: Number(values.pairs ?? (quick ? 1 : 3)),
        measuredMs: quick ? 1_000 : 6_000,
        checkout: values.checkout,
      },
      print,
    ),
  "large-sessions": () =>
    benchLargeSessions(
      {
        nodes: values.nodes?.split(",").map(Number) ?? [3],
        modes: values.modes?.split(",") ?? (quick ? ["multicast"] : ["multicast", "unicast"]),
        faults: values.faults?.split(",") ?? (quick ? ["none"] : undefined),
        sizes: values.sizes?.split(",").map(Number) ?? [1_000_000, 8_290_000],
        parallel: Number(values.parallel ?? 1),
        repeats: Number(values.pairs ?? (quick ? 1 : 5)),
        hasDisks: values.disks === true,
        checkout: values.checkout,
      },
      print,
    ),
  scale: () =>
    benchScale(
      {
        nodes: values.nodes === undefined && !quick ? [4, 8, 16] : nodes,
        modes: values.modes?.split(",") ?? ["unicast"],
        faults: values.faults?.split(",") ?? ["none"],
        faultMs: quick ? 2_000 : 20_000,
        checkout: values.checkout,
      },
      print,
    ),
  backing: () =>
    benchBacking(
      {
        sizes: (values.sessions ?? (quick ? "10000,20000" : "1000000,10000000"))
          .split(",")
          .map(Number),
        roomBytes: quick ? 2 ** 24 : 2 ** 27,
        logins: quick ? 3_000 : 100_000,
        hot: quick ? 1_000 : 100_000,
        pairs: Number(values.pairs ?? (quick ? 1 : 5)),
        sliceMs: quick ? 100 : 1_000,
      },
      print,
    ),
  commands: () =>
    benchCommands(
      {
        rows: values.rows?.split(","),
        pairs: Number(values.pairs ?? (quick ? 1 : 5)),
        sliceMs: quick ? 100 : 1_000,
        keys: Number(values.sessions ?? (quick ? 500 : 10_000)),
        checkout: values.checkout,
      },
      print,
    ),
  collections: () =>
    benchCollections(
      { sizes: [1_000, quick ? 5_000 : 100_000], rounds: quick ? 1 : 9, members: quick ? 20 : 200 },
      print,
    ),
  reconcile: () =>
    benchReconcile(
      {
        repeats: quick ? 1 : 5,
        joinSessions: quick ? 20_000 : 200_000,
        differenceSessions: Number(values.sessions ?? (quick ? 10_000 : 100_000)),
        differences: quick ? 10 : 100,
        idleMs: quick ? 2_000 : 10_000,
      },
      print,
    ),
  calls: () =>
    benchCalls(
      {
        rows: values.rows?.split(";"),
        rounds: Number(values.pairs ?? (quick ? 1 : 3)),
        sliceMs: quick ? 5 : 150,
        groupMax: quick ? 200 : 10_000,
        others: Number(values.sessions ?? (quick ? 1_000 : 200_000)),
      },
      print,
    ),
  local: () => benchLocal({ repeats: quick ? 1 : 5, gets: quick ? 10_000 : 200_000 }, print),
  flood: () =>
    benchFlood(
      {
        seconds: Number(values.seconds ?? (quick ? 3 : 20)),
        updates: 20_000,
        rate: 50_000,
      },
      print,
    ),
  restarts: () =>
    benchRestarts(
      {
        sessions: quick ? 20_000 : 200_000,
        restarts: Number(values.restarts ?? (quick ? 3 : 200)),
      },
      print,
    ),
  deploys: () =>
    benchDeploys(
      {
        quick,
        checkout: values.checkout,
        numbers: values.deploys?.split(",").map(Number),
        onRedis: values.redis === true,
      },
      print,
    ),
  disk: () =>
    benchDisk(
      {
        sessions: Number(values.sessions ?? (quick ? 100_000 : 1_000_000)),
        repeats: quick ? 1 : 5,
        updates: quick ? 20_000 : 400_000,
        reads: quick ? 2_000 : 50_000,
        rewrites: quick ? 2 : 20,
      },
      print,
    ),
  operator: () =>
    benchOperator(
      {
        sizes: (values.sessions ?? (quick ? "2000" : "20000,200000")).split(",").map(Number),
        repeats: Number(values.pairs ?? (quick ? 1 : 3)),
      },
      print,
    ),
  month: () =>
    benchMonth(
      {
        days: quick ? 3 : 30,
        loginsPerDay: quick ? 200 : 20_000,
        ttlSeconds: Number(values.seconds ?? 14 * 86_400),
        repeats: Number(values.pairs ?? (quick ? 1 : 5)),
        checkout: values.checkout,
      },
      print,
    ),
  memory: () =>
    benchMemory({ sessions: Number(values.sessions ?? (quick ? 100_000 : 1_000_000)) }, print),
};

const bench = benches[positionals[0] ?? ""];
if (bench === undefined || values.help) {
  process.stderr.write(`usage: npm run bench -- ${Object.keys(benches).join("|")} [--json]\n`);
  process.exitCode = values.help ? 0 : 2;
} else {
  print(describeMachine());
  const results = await bench();
  if (values.json) print(JSON.stringify({ results }));
}
