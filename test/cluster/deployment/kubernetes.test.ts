/** The manual's page on the real cluster of .ci/kubernetes. SCENARIOS=REGEX chooses tests by name. */
import { strict as assert } from "node:assert";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { describe, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { parse, stringify } from "yaml";
import {
  addRedisSocket,
  appService,
  deployComponent,
  followSteps,
  plainApp,
  plainDeployment,
  securityContext,
} from "../../support/kubernetes/layouts.ts";
import { blockWith, commands, sections } from "../../support/kubernetes/page.ts";
import {
  colours,
  helm,
  longest,
  move,
  overlay,
  quota,
  stateful,
  strangers,
} from "../../support/kubernetes/recipe-scenarios.ts";
import { atLast, isReady, type RealPod, readCgroup, Site } from "../../support/kubernetes/site.ts";
import { usersCount } from "../../support/kubernetes/users.ts";
import { limits } from "../../support/limits.ts";
import { manifestText, podSpec, sidecarSpec } from "../../support/pods/kubernetes-manifest.ts";
import { codeIn } from "../../support/procedures.ts";
import { TestProcess } from "../../support/processes/test-process.ts";
import { previousRelease } from "../../support/releases.ts";

const work = process.env.KUBERNETES_WORK;
const { restart } = commands;
const twoPods = manifestText.replace("replicas: 3", "replicas: 2");
const sleeper = { ...plainApp, command: ["sleep", "infinity"] };
let chosenCount = 0;

function scenario(name: string, claim: string, body: (site: Site) => Promise<void>): void {
  if (!new RegExp(process.env.SCENARIOS ?? "").test(name)) return;
  chosenCount += 1;
  test(`${name}: ${claim}`, async () => {
    const site = new Site(name);
    try {
      await site.open();
      await body(site);
    } catch (error) {
      site.say(`${error}\n${await site.sh("kubectl get pods -o wide")}`);
      for (const pod of await site.pods()) site.say(await site.logOf(pod).catch(String));
      throw error;
    } finally {
      await site.close();
    }
  });
}

function podManifest(name: string, labels: object, spec: object): string {
  return stringify({ apiVersion: "v1", kind: "Pod", metadata: { name, labels }, spec });
}

function signal(pod: RealPod, container: string, name: NodeJS.Signals): void {
  process.kill(Number.parseInt(readCgroup(pod, container, "cgroup.procs"), 10), name);
}

/** Returns a page of a pod's exporter, or nothing while that does not listen. */
async function exported({ status: { podIP } }: RealPod, path: string): Promise<string> {
  return podIP ? textAt(`http://${podIP}:9883${path}`) : "";
}

function textAt(url: string): Promise<string> {
  return fetch(url)
    .then((response) => response.text())
    .catch(() => "");
}

async function adding(site: Site): Promise<void> {
  const spec = { securityContext, containers: [sleeper], restartPolicy: "Never" };
  const template = { metadata: { labels: { app: "shop" } }, spec };
  const job = {
    apiVersion: "batch/v1",
    kind: "Job",
    metadata: { name: "job" },
    spec: { template },
  };
  await site.apply(`${stringify(appService)}---\n${stringify(job)}`);
  const envFrom = [{ secretRef: { name: "shop" } }];
  await site.deploy(plainDeployment({ container: { command: ["node", "plain.mjs"], envFrom } }));
  await followSteps(site);
  await site.measure("the sidecar is added", async () => {
    await site.sh(commands.apply);
    await site.settled();
  });
  const pods = await site.pods();
  for (const pod of pods) {
    const peers = await site.sh(commands.peers.replace("POD", pod.metadata.name));
    for (const other of pods)
      assert.equal(peers.includes(other.metadata.name), other !== pod, peers);
    const log = await site.logOf(pod);
    site.say(log.match(/.*\b(?:warn|started|ready)\b.*/g)?.join("\n") ?? "");
    assert.doesNotMatch(log, /nobody answers|discovery_timeout|peers_silent/);
  }
  addRedisSocket(site);
  await site.survives("a setting for Redis clients", commands.apply);
  const ping = `net.connect("/run/sessioncast/redis.sock").end("PING\\r\\n").pipe(process.stdout)`;
  const { name } = (await site.somePod()).metadata;
  assert.equal(await site.sh(`kubectl exec ${name} -- node -e '${ping}'`), "+PONG\r\n");
}

async function metrics(site: Site): Promise<void> {
  const probes = { startupProbe: undefined, readinessProbe: undefined, livenessProbe: undefined };
  const spec = { ...podSpec, initContainers: [{ ...sidecarSpec, ...probes }] };
  await site.apply(`${twoPods}---\n${podManifest("bare", { sessioncast: "shop" }, spec)}`);
  await site.settled();
  await site.sh("kubectl wait --for condition=Ready pod/bare --timeout 10m");
  const [bare = assert.fail(), probed] = [...(await site.pods("app!=shop")), await site.somePod()];
  const parts = [
    [bare, "sessioncast"],
    [probed, "sessioncast"],
    [probed, "sessioncast-exporter"],
  ] as const;
  const usage = () =>
    parts.map(([pod = bare, name]) => Number(readCgroup(pod, name, "cpuacct.usage")));
  // The first half minute belongs to the start.
  const before = await pause(30_000).then(usage);
  const after = await pause(60_000).then(usage);
  const millicores = after.map((ns, at) => Math.round((ns - (before[at] ?? 0)) / 6e6) / 10);
  const [idle = 0, asked = 0, exporter = 0] = millicores;
  site.say(
    `millicores: ${idle} for a sidecar alone, ${asked} with probes, ${exporter} for its exporter`,
  );
  assert(asked - idle + exporter < idle, "probes cost less than the idle sidecar");

  const settings = { ...parse(blockWith("scrape_configs")), global: { scrape_interval: "5s" } };
  const access = { kubeconfig_file: process.env.KUBECONFIG, namespaces: { names: [site.name] } };
  Object.assign(settings.scrape_configs[0].kubernetes_sd_configs[0], access);
  site.write("prometheus.yaml", stringify(settings));
  const files = [
    `--config.file=${site.home}/prometheus.yaml`,
    `--storage.tsdb.path=${site.home}/data`,
  ];
  const prometheus = TestProcess.spawn(["prometheus", ...files]);
  await atLast("Prometheus has scraped both pods", async () => {
    assert(prometheus.running, prometheus.output);
    return (
      await textAt("http://127.0.0.1:9090/api/v1/query?query=sum(sessioncast_ready)")
    ).includes('"2"');
  }).finally(() => prometheus.stop("SIGKILL"));
  const forward = TestProcess.spawn([...commands.forwardPort.split(" "), "--namespace", site.name]);
  await atLast("the status page is forwarded", async () => {
    assert(forward.running, forward.output);
    return (await textAt("http://127.0.0.1:9883/")).includes("<title>");
  }).finally(() => forward.stop("SIGKILL"));
  const ports = await site.sh("kubectl get endpointslices -o 'jsonpath={..ports[*].port}'");
  assert.deepEqual(new Set(ports.split(" ")), new Set(["3000", "45883"]));
}

async function weekly(site: Site): Promise<void> {
  await site.deploy();
  await site.survives("a rollout", restart);
  await site.survives("a bad image and its undo", async () => {
    await site.apply(
      manifestText.replace(/( +)image: .*shop:1/, "$&-missing\n$1imagePullPolicy: Never"),
    );
    await atLast("the image is missed", async () =>
      JSON.stringify(await site.pods()).includes("ErrImageNeverPull"),
    );
    await site.sh("kubectl rollout undo deployment/shop");
  });
  for (const count of [1, 4, 3]) {
    await site.survives(`scaling to ${count}`, `kubectl scale deployment/shop --replicas ${count}`);
  }
  for (const command of ["kubectl delete pod", "kubectl delete pod --force"]) {
    await site.survives(command, `${command} ${(await site.somePod()).metadata.name}`);
  }
  const { nodeName } = (await site.somePod()).spec;
  await site.survives(
    "a drain",
    `trap "kubectl uncordon ${nodeName}" EXIT
    kubectl drain ${nodeName} --delete-emptydir-data --timeout 10m`,
  );
}

async function crashes(site: Site): Promise<void> {
  await site.deploy(twoPods);
  const restarts = async () =>
    (await site.pods())
      .flatMap(({ status }) => status.initContainerStatuses ?? [])
      .reduce((sum, { restartCount }) => sum + restartCount, 0);
  for (const name of ["SIGKILL", "SIGSTOP"] as const) {
    for (const container of ["sessioncast", "sessioncast-exporter"]) {
      const before = await restarts();
      await site.survives(`${name} to ${container}`, async () => {
        signal(await site.somePod(), container, name);
        await atLast("it is restarted", async () => (await restarts()) > before);
      });
      assert.equal(await restarts(), before + 1);
    }
  }
}

/** Causes new pods, and asserts that the first of them still waits well after gossip.discoveryMs. */
async function stalled(site: Site, cause: () => Promise<unknown>, reason: RegExp): Promise<void> {
  const old = (await site.pods()).map(({ metadata }) => metadata.name);
  await cause();
  await atLast("the new pod has waited", async () => {
    const next = (await site.pods()).find(({ metadata }) => !old.includes(metadata.name));
    if (next === undefined) return false;
    const page = await exported(next, "/metrics");
    assert(!/^sessioncast_ready 1/m.test(page), "the new pod is ready without the sessions");
    const seconds = Number(/^sessioncast_uptime_seconds (\S+)/m.exec(page)?.[1] ?? 0);
    if (seconds * 1_000 < limits.discoveryMsDefault + 2 * limits.readySeedsGraceMs) return false;
    const warning = (await site.logOf(next)).match(/join_stalled .*/g)?.at(-1) ?? "";
    site.say(warning);
    assert.match(warning, reason);
    const peers = await site.sh(commands.peers.replace("POD", next.metadata.name));
    for (const name of old) assert(!peers.includes(name), peers);
    return true;
  });
}

function stalledRollout(site: Site, reason: RegExp): Promise<void> {
  return stalled(site, () => site.sh(restart), reason);
}

/** The sidecars are frozen first, so that they hand nothing over. */
async function killAllPods(site: Site): Promise<void> {
  for (const pod of await site.pods()) signal(pod, "sessioncast", "SIGSTOP");
  await site.sh("kubectl delete pods --selector app=shop --now");
}

/** No plugin enforces policies here. Like one, these rules let established flows go on. */
async function policy(site: Site): Promise<void> {
  await site.deploy(twoPods);
  await site.apply(blockWith("NetworkPolicy"));
  for (const [ports, reason] of [
    ["45883", /join_stalled.*nobody answers.*NetworkPolicies/],
    ["45883, 53", /join_stalled.*cannot be resolved.*NetworkPolicies/],
  ] as const) {
    const chains = ["forward", "input"].map(
      (hook) => `chain deny_${hook} {
        type filter hook ${hook} priority 10; ct state established accept; udp dport { ${ports} } drop;
      };`,
    );
    await site.sh(`nft 'table ip denial { ${chains.join("")} }'`);
    await stalledRollout(site, reason).finally(() => site.sh("nft delete table ip denial"));
    await site.survives(`the rollout goes on once UDP ${ports} passes`, "true");
  }
}

/** Runs the page's command for the first step of a rotation, with other flags. */
function keygen(site: Site, flags: string): Promise<string> {
  return site.sh(`cd "$CHECKOUT"; ${codeIn(sections.keys.text, "keygen").replace("--add", flags)}`);
}

async function secret(site: Site): Promise<void> {
  const stallWithNewKey = async () => {
    await site.sh("mv shop-key old-key");
    await keygen(site, "");
    await site.sh(commands.writeKey);
    await stalledRollout(site, /join_stalled.*nobody answers.*Secret/);
  };
  await site.deploy(twoPods);
  await stallWithNewKey();
  const waiting = (await site.pods()).find((pod) => !isReady(pod)) ?? assert.fail();
  await site.survives(
    "the rollout goes on with the old key",
    `mv old-key shop-key; ${commands.writeKey} kubectl delete pod ${waiting.metadata.name}`,
  );
  await stallWithNewKey();
  const { loggedOut } = await site.measure("the old key is lost", async () => {
    await site.sh(commands.deletePods);
    await site.settled();
  });
  assert.equal(loggedOut, usersCount);
}

async function renamed(site: Site): Promise<void> {
  await site.deploy(twoPods);
  const other = twoPods.replace("CLUSTER, value: shop", "CLUSTER, value: other");
  await stalled(site, () => site.apply(other), /nobody answers.*cluster name/);
  await site.survives("the name is changed back", () => site.apply(twoPods));
}

async function rotation(site: Site): Promise<void> {
  await site.deploy(twoPods);
  /** Returns the keys in each row of the table that the page's commands print. */
  const reload = async () => {
    const said = await site.sh(commands.reloadKeys);
    const rows = Array.from(said.matchAll(/^shop-\S+ +\w+ +(\S+) +(\S+)$/gm));
    assert.equal(rows.length, 2, said);
    return rows.map(([, uses = "", opens = ""]) => ({ uses, opens }));
  };
  for (const step of ["--add", "--use", "--retire"]) {
    const [before = assert.fail()] = await reload();
    await site.survives(`keygen ${step}`, async () => {
      await keygen(site, step === "--add" ? step : `${step} ${before.opens}`);
      assert.deepEqual(await reload(), [before, before], "the Secret has the old file");
      await site.sh(commands.writeKey);
      await atLast("all pods have the file", async () => {
        // Each round starts three processes in the pods.
        await pause(15_000);
        return (await reload()).every(({ opens }) => opens !== before.opens);
      });
    });
  }
  await site.survives("a rollout with the new key", restart);
}

async function late(site: Site): Promise<void> {
  const scale = (count: number) => site.sh(`kubectl scale deployment/shop --replicas ${count}`);
  await site.deploy(twoPods);
  await site.survives("successors come 35 s late", async () => {
    await scale(0);
    await pause(35_000);
    await scale(2);
  });
  const { loggedOut } = await site.measure("scaling to 0 and back", async () => {
    const startMs = performance.now();
    await scale(0).then(() => site.settled());
    site.say(`scaling to 0: ${Math.round((performance.now() - startMs) / 1_000)} s`);
    await scale(2).then(() => site.settled());
  });
  assert.equal(loggedOut, usersCount);
}

async function deaf(site: Site): Promise<void> {
  await site.deploy(twoPods.replace(/( +)image: .*shop:1/, "$&\n$1command: [node, deaf.mjs]"));
  await site.survives("all pods are deleted", "kubectl delete pods --all");
}

async function unattended(site: Site): Promise<void> {
  const spec = { securityContext, containers: [sleeper] };
  await site.apply(podManifest("never-starts", { sessioncast: "shop" }, spec));
  await site.deploy(twoPods);
  await site.measure("all sidecars die", async () => {
    for (const pod of await site.pods()) signal(pod, "sessioncast", "SIGKILL");
    await atLast("a pod is not ready", async () => !(await site.pods()).every(isReady));
    await site.settled();
  });
  await site.measure("all pods die", async () => {
    await killAllPods(site);
    await site.settled();
  });
}

async function worker(site: Site): Promise<void> {
  const spec = { securityContext, containers: [{ ...sleeper, readinessProbe: undefined }] };
  await site.apply(podManifest("worker", { app: "worker" }, spec));
  await followSteps(site, ".", { replicas: 2 });
  await site.sh("kubectl wait --for condition=Ready pod/worker --timeout 10m");
  const address = (await site.pods("app=worker"))[0]?.status.podIP;
  await deployComponent(site);
  await site.sh("kubectl label pod worker sessioncast=shop");
  await site.survives("a rollout beside the worker", restart);
  const reason = new RegExp(`nobody answers at [^ ]*${address}:45883.*pod without a sidecar`);
  await stalled(site, () => killAllPods(site), reason);
  assert.match(await site.sh(commands.addresses), new RegExp(`^worker .* ${address} `, "m"));
  await site.measure("the site starts anyway", async () => {
    await site.sh(commands.startAnyway);
    await site.settled();
  });
  await site.sh("kubectl label pod worker sessioncast-");
  await site.survives("the files are applied again", commands.apply);
  assert.match(await site.sh("kubectl get pods -o yaml"), /SESSIONCAST_GOSSIP_READY_PEERS/);
}

async function services(site: Site): Promise<void> {
  await site.deploy(twoPods);
  await site.sh("kubectl delete service shop-sessioncast shop-sessioncast-ready");
  const reason = /shop-sessioncast cannot be resolved: .*Service has not been deleted/;
  await stalled(site, () => killAllPods(site), reason);
  await site.measure("the Services are back", () => site.apply(twoPods).then(() => site.settled()));
}

async function unlabelled(site: Site): Promise<void> {
  const manifest = twoPods.replace(
    "labels: { app: shop, sessioncast: shop }",
    "labels: { app: shop }",
  );
  await stalled(site, () => site.apply(manifest), /cannot be resolved: .*selects this pod/);
  await site.deploy(twoPods);
}

async function component(site: Site, release: string): Promise<void> {
  await followSteps(site, ".", { replicas: 2 });
  const use = (checkout: string, tag: string) => `rm -r sessioncast
    cp -r "${checkout}/config/kubernetes" sessioncast
    sed -i 's/newTag: ".*"/newTag: "${tag}"/' kustomization.yaml
    `;
  const [released, apply] = [use(`${work}/${release}`, release), commands.apply];
  await site.sh(released);
  await deployComponent(site);
  await site.survives("the new component and image", use("$CHECKOUT", "1") + apply);
  assert.equal(await site.sh("kubectl get replicasets -o name | wc -l"), "2\n");
  await site.survives("the way back", released + apply);
}

async function machine(site: Site): Promise<void> {
  const files = `${work}/state/machine-2`;
  await site.sh("kubectl cordon machine-1");
  await site.deploy(twoPods).finally(() => site.sh("kubectl uncordon machine-1"));
  await site
    .measure("the machine of all pods dies", async () => {
      writeFileSync(`${files}.off`, "");
      process.kill(Number(readFileSync(`${files}.pid`, "utf8")), "SIGKILL");
      // Kubernetes would replace the pods after five minutes. This one meets them while they count as ready.
      await site.sh("kubectl cordon machine-2; kubectl scale deployment/shop --replicas 3");
      await atLast("a new pod serves", async () =>
        (await site.pods()).some((pod) => isReady(pod) && pod.spec.nodeName === "machine-1"),
      );
    })
    .finally(() => rmSync(`${files}.off`));
  await site.survives("the machine returns", "kubectl uncordon machine-2");
}

const skip = work === undefined && ".ci/long kubernetes runs it";

describe("sites that have the cluster to themselves", { skip }, () => {
  scenario("adding", "a running Deployment gets the sidecar beside a Job", adding);
  scenario("metrics", "probes are cheap, and Prometheus scrapes the pods", metrics);
  scenario("weekly", "ordinary operations log nobody out", weekly);
  scenario("upgrade", "users stay logged in from the last release and back", (site) =>
    component(site, previousRelease.version),
  );
  scenario("colours", "a switch between two folders logs nobody out", colours);
  scenario("helm", "a switch between two Helm releases logs nobody out", helm);
  scenario("strangers", "the check before a switch shows a colour without the sessions", strangers);
  scenario("longest", "a Helm release may have the longest name that the page allows", longest);
  scenario("overlay", "an overlay merges a setting into the ConfigMap", overlay);
  scenario("quota", "a quota admits the pods once they have CPU limits", quota);
  scenario("stateful", "a StatefulSet gets the sidecar by the lines for Helm", stateful);
  scenario("move", "a move from Redis logs nobody out, and undoes no logout", move);
  scenario("policy", "blocked UDP or DNS stops a rollout until it passes", policy);
  scenario("machine", "the site comes back while its machine is dead", machine);
});

describe("sites that mostly wait", { skip, concurrency: 3 }, () => {
  scenario("secret", "a new key stops a rollout until the old one is back", secret);
  scenario("renamed", "another cluster name stops a rollout until it is changed back", renamed);
  scenario("unlabelled", "pods without the label start once they have it", unlabelled);
  scenario("rotation", "changing keys logs nobody out", rotation);
  scenario("late", "the last pods wait for their successors", late);
  scenario("crashes", "a dead or frozen container is restarted alone", crashes);
  scenario("unattended", "the site starts beside a pod that never does", unattended);
  scenario("worker", "a cold start names a pod without a sidecar, and can be forced", worker);
  scenario("services", "a cold start names a deleted Service, and ends when it is back", services);
  scenario("deaf", "an app that ignores SIGTERM logs nobody out", deaf);
});

test("SCENARIOS matches a name", { skip }, () => assert(chosenCount > 0));
