import { mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { PodOptions } from "../../support/pods/pod.ts";
import { allFinished, PodCluster, withoutPods } from "../../support/pods/pod-cluster.ts";
import { type Deploy, describeDeploy, fullPlan, quickPlan } from "./deploy-plans.ts";
import { Tally, type VisitorOptions, Visitors } from "./deploy-visitors.ts";

export interface DeployOptions {
  readonly quick: boolean;
  readonly checkout: string | undefined;
  /** The deploys to run. Without it all run. */
  readonly numbers: readonly number[] | undefined;
  /** Whether the apps keep their sessions in a Redis, for comparison. */
  readonly onRedis: boolean;
}

type DeployResult = Deploy & Tally & { readonly seconds: number };
type Settings = PodOptions & VisitorOptions & { readonly idleUsers: number };
type Print = (line: string) => void;

const fullLoad: Settings = { visitors: 10, thinkMs: 500, idleUsers: 300 };
/** The quick form runs in .ci/long, where a slow machine must not look like a lost session. */
const quickLoad: Settings = {
  visitors: 16,
  thinkMs: 2_000,
  idleUsers: 50,
  storeTimeoutMs: 30_000,
};

/** Deploys pods under logins and logouts. Sets the exit code to 1 if any user would notice. */
export async function benchDeploys(
  { quick, checkout, numbers, onRedis }: DeployOptions,
  print: Print,
): Promise<DeployResult[]> {
  const plan = (quick ? quickPlan : fullPlan)
    .map((series) => series.filter(({ number }) => numbers?.includes(number) ?? true))
    .filter((series) => series.length > 0);
  if (plan.length === 0) throw new Error("--deploys names no deploy of the plan");
  const reason = await withoutPods();
  if (reason) {
    print(`deploys are skipped: ${reason}`);
    return [];
  }
  const settings = { ...(quick ? quickLoad : fullLoad), checkout: checkout && resolve(checkout) };
  const { visitors, thinkMs, idleUsers } = settings;
  print(
    `each cluster has ${idleUsers} idle users, and ${visitors} with a think time of ${thinkMs} ms`,
  );
  // Sixteen pods fill two cores, so their cluster runs alone.
  const large = plan.filter(([first]) => first?.replicas === 8);
  const results: DeployResult[] = [];
  for (const some of [large, plan.filter((series) => !large.includes(series))]) {
    const runs = some.map((series) => runSeries(series, settings, onRedis, print));
    results.push(...(await allFinished(runs)).flat());
  }
  const sum = new Tally();
  for (const key of Object.keys(sum) as (keyof Tally)[]) {
    for (const result of results) sum[key] += result[key];
  }
  print(`${results.length} deploys: ${describeTally(sum)}`);
  if (sum.loggedOut + sum.logoutsIgnored + sum.failedRequests > 0) process.exitCode = 1;
  return results;
}

async function runSeries(
  series: readonly Deploy[],
  settings: Settings,
  onRedis: boolean,
  print: Print,
) {
  const cluster = new PodCluster(settings);
  const visitors = new Visitors(cluster, settings);
  const results: DeployResult[] = [];
  try {
    if (onRedis) await cluster.useRedis();
    for (const deploy of series) {
      await cluster.scale(deploy.replicas);
      if (results.length === 0) await visitors.populate(settings.idleUsers);
      const startMs = performance.now();
      const tally = await visitors.during(() => runDeploy(cluster, deploy));
      const seconds = Math.round((performance.now() - startMs) / 1_000);
      print(`${describeDeploy(deploy)}: ${seconds} s\n    ${describeTally(tally)}`);
      results.push({ ...deploy, ...tally, seconds });
    }
    return results;
  } finally {
    await cluster.close();
    if (visitors.faults.length > 0 || results.length < series.length) {
      const file = join(mkdtempSync(join(tmpdir(), "sessioncast-deploys-")), "log");
      writeFileSync(file, [...visitors.faults, cluster.log].join("\n"));
      for (const fault of visitors.faults.slice(0, 5)) print(fault);
      print(`all wrong answers and the logs of the pods are in ${file}`);
    }
  }
}

async function runDeploy(cluster: PodCluster, deploy: Deploy): Promise<void> {
  const { lag, outage = 0, hangs = false, together } = deploy;
  const signalling = together ? "together" : "in order";
  cluster.lookupsHang = hangs;
  cluster.dns.lagMs = lag * 1_000;
  cluster.dns.setDown(outage > 0);
  await allFinished([
    "surge" in deploy
      ? cluster.rollOut(deploy.surge, signalling)
      : cluster.scale(deploy.scaleTo, signalling),
    pause(outage * 1_000).then(() => cluster.dns.setDown(false)),
  ]);
}

function describeTally(tally: Tally): string {
  return (
    `${tally.loggedOut} users logged out (${tally.logins} logins), ` +
    `${tally.logoutsIgnored} of ${tally.logouts} logouts ignored, ` +
    `${tally.failedRequests} of ${tally.requests} requests failed`
  );
}
