/** Pods as config/kubernetes.yaml describes them. PODS_CHECKOUT names another sidecar to try. */
import { strict as assert } from "node:assert";
import { describe, test } from "node:test";
import { Browser } from "../../support/frameworks/shop-process.ts";
import { preStopMs } from "../../support/pods/kubernetes-manifest.ts";
import type { Pod } from "../../support/pods/pod.ts";
import { allFinished, PodCluster, withoutPods } from "../../support/pods/pod-cluster.ts";
import { problemsOf } from "../../support/processes/host-warnings.ts";
import { eventually } from "../../support/until.ts";

const users = 20;
const neverMs = 3_600_000;

function podTest(name: string, body: (cluster: PodCluster) => Promise<void>): void {
  test(name, async (context) => {
    const cluster = new PodCluster({ checkout: process.env.PODS_CHECKOUT, storeTimeoutMs: 30_000 });
    try {
      await body(cluster);
    } catch (error) {
      context.diagnostic(cluster.log);
      throw error;
    } finally {
      await cluster.close();
    }
  });
}

function startTwo(cluster: PodCluster): Promise<[Pod, Pod]> {
  const [one, two] = [cluster.add(), cluster.add()];
  return Promise.all([one.start(), two.start()]);
}

async function logIn(pod: Pod, takesMs = 0): Promise<Browser[]> {
  const browsers = Array.from({ length: users }, () => new Browser());
  await Promise.all(browsers.map((browser) => browser.post(pod, `/login/ada?ms=${takesMs}`)));
  return browsers;
}

async function countLoggedIn(browsers: readonly Browser[], pod: Pod): Promise<number> {
  const pages = await Promise.all(browsers.map((browser) => browser.get(pod)));
  return pages.filter(({ user }) => user === "ada").length;
}

async function assertHealthy(pod: Pod): Promise<void> {
  const { code, output } = await pod.exec("doctor", "--json");
  assert.deepEqual(problemsOf(code, output), [], output);
}

async function warnsOfUnreachable(pod: Pod): Promise<boolean> {
  return (await pod.stats()).warningCodes.includes("members_unreachable");
}

/** Returns which of the three reports of a pod name the member. */
async function reportsNaming(member: Pod, pod: Pod): Promise<Record<string, boolean>> {
  const doctor = await pod.exec("doctor");
  const why = await pod.exec("why", "a-session-of-the-other-side");
  const metrics = await pod.exec("metrics");
  const sample = new RegExp(`^sessioncast_member_unreachable\\{.*"${member.name}".*\\} 1$`, "m");
  return {
    doctor: doctor.code !== 0 && doctor.output.includes(member.name),
    why: why.output.includes(member.name),
    metrics: sample.test(metrics.output),
  };
}

async function firstDeploy(cluster: PodCluster): Promise<void> {
  for (const pod of await startTwo(cluster)) await assertHealthy(pod);
}

async function dnsOutage(cluster: PodCluster): Promise<void> {
  const old = await cluster.add().start();
  const browsers = await logIn(old);
  cluster.dns.setDown(true);
  const next = cluster.add();
  const endOutage = async () => {
    const hasRetried = async () => ((await next.stats()).paths.seedFailures ?? 0) >= 4;
    await eventually(() => next.isRouted || hasRetried(), "several lookups have failed");
    assert.notEqual((await next.stats()).state, "ready");
    cluster.dns.setDown(false);
  };
  await Promise.all([next.start(), endOutage()]);
  await cluster.delete(old);
  assert.equal(await countLoggedIn(browsers, next), users);
  await assertHealthy(next);
}

async function surge(cluster: PodCluster): Promise<void> {
  const old = await startTwo(cluster);
  const leavers = await logIn(old[0]);
  cluster.dns.lagMs = neverMs;
  const [one, two] = await startTwo(cluster);
  const knows = async (pod: Pod, other: Pod) =>
    (await pod.stats()).peers.some(({ node }) => node === other.name);
  assert((await knows(one, two)) && (await knows(two, one)), "ready pods know each other");
  await allFinished(old.map((pod) => cluster.delete(pod)));
  assert.equal(await countLoggedIn(leavers, two), users);
  const comers = await logIn(one);
  await Promise.all(leavers.map((browser) => browser.post(one, "/logout")));
  await eventually(async () => (await countLoggedIn(comers, two)) === users, "logins arrive");
  await eventually(async () => (await countLoggedIn(leavers, two)) === 0, "logouts arrive");
}

async function stopTogether(cluster: PodCluster): Promise<void> {
  const [going, staying] = await startTwo(cluster);
  const earlier = await logIn(going);
  // These logins outlast the preStop hook, so they end when both containers have had SIGTERM.
  const [underWay] = await Promise.all([
    logIn(going, preStopMs + 500),
    going.terminate("together"),
  ]);
  assert.equal(await countLoggedIn([...earlier, ...underWay], staying), 2 * users);
}

async function partition(cluster: PodCluster): Promise<void> {
  const [near, far] = await startTwo(cluster);
  cluster.lab.part([near.host], [far.host]);
  // A shortage of CPU hides the alarm for a while, even after it has begun.
  const isNamedByAll = async () => Object.values(await reportsNaming(far, near)).every(Boolean);
  await eventually(() => warnsOfUnreachable(near), "the alarm begins");
  await eventually(isNamedByAll, "all reports name the member");

  const next = cluster.add();
  cluster.lab.part([next.host], [far.host]);
  await next.start();
  await eventually(isNamedByAll, "a new pod does not clear the alarm");

  await cluster.remove(far);
  await eventually(async () => (await near.stats()).unreachable.length === 0, "the alarm ends");
  assert.deepEqual(await reportsNaming(far, near), { doctor: false, why: false, metrics: false });
  await assertHealthy(near);
}

// The tests mostly wait, and each has its own network.
describe("pods", { skip: await withoutPods(), concurrency: 3 }, () => {
  podTest("a member behind a partition is reported until it has left DNS", partition);
  podTest("new pods that DNS does not list learn of each other from the old ones", surge);
  podTest("a pod that starts in a DNS outage is ready only with the sessions", dnsOutage);
  podTest("logins under way are kept when app and sidecar are stopped together", stopTogether);
  podTest("doctor finds nothing wrong after a first deploy", firstDeploy);
});
