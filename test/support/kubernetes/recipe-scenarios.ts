/** The scenarios of kubernetes.test.ts for the manual's recipes, and for the move from Redis. */
import { strict as assert } from "node:assert";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parse, stringify } from "yaml";
import { ownCheckout } from "../checkout.ts";
import { codeIn } from "../procedures.ts";
import { TestProcess } from "../processes/test-process.ts";
import {
  addRedisSocket,
  appService,
  deployComponent,
  followSteps,
  forHelm,
  plainDeployment,
  writeChart,
  writeColours,
} from "./layouts.ts";
import { blockWith, commands, sections, stated } from "./page.ts";
import { atLast, type RealPod, type Site } from "./site.ts";
import { usersCount } from "./users.ts";

const helmSelector = () => parse(stated(/let it select only `(.+?)` and the colour/));

function applyBlueService(site: Site, labels: object = appService.spec.selector): Promise<void> {
  const selector = { ...labels, color: "blue" };
  return site.apply(stringify({ ...appService, spec: { ...appService.spec, selector } }));
}

function selects(site: Site, service: string, pods: readonly RealPod[]): Promise<void> {
  const wanted = pods.map(({ metadata }) => metadata.name).sort();
  return atLast(`${service} selects [${wanted}]`, async () => {
    const names = await site.sh(`kubectl get endpointslices -o 'jsonpath={..targetRef.name}' \\
      --selector kubernetes.io/service-name=${service}`);
    return `${names.split(" ").sort()}` === `${wanted}`;
  });
}

/** `form` gives a block of the page in the form for Kustomize or for Helm. */
async function switchColours(site: Site, form: (block: string) => string): Promise<void> {
  await site.sh(form(commands.startGreen).replaceAll("green", "blue"));
  await site.logUsersIn();
  const blue = await site.pods();
  await site.survives("green starts", async () => {
    const peers = await site.sh(form(commands.startGreen));
    for (const { metadata } of blue) assert(peers.includes(metadata.name), peers);
  });
  await selects(site, "shop", blue);
  await site.survives("the switch", async () => {
    await site.sh(commands.switchToGreen);
    await selects(site, "shop", await site.pods("color=green"));
  });
  await site.survives("the removal of blue", form(commands.removeBlue));
  assert.deepEqual(await site.pods("color=blue"), []);
  await site.survives("a rollout of green", `${commands.restart}-green`);
}

export async function colours(site: Site): Promise<void> {
  await writeColours(site, "folders");
  await applyBlueService(site);
  await switchColours(site, (block) => block);
}

export async function helm(site: Site): Promise<void> {
  await writeChart(site);
  await applyBlueService(site, helmSelector());
  await switchColours(site, forHelm);
}

/** Green has a cluster of its own by mistake, so the page's check must warn of the switch. */
export async function strangers(site: Site): Promise<void> {
  const start = forHelm(commands.startGreen);
  await writeChart(site);
  await applyBlueService(site, helmSelector());
  await site.sh(start.replaceAll("green", "blue"));
  await site.logUsersIn();
  await site.sh("kubectl create secret generic other-sessioncast --from-file=key=shop-key");
  const peers = await site.sh(start.replace("sessioncastCluster=shop", "sessioncastCluster=other"));
  assert.match(peers, /^shop-green-\S+ /m);
  assert.doesNotMatch(peers, /shop-blue/);
  const { loggedOut } = await site.measure("the switch in spite of the check", async () => {
    await site.sh(commands.switchToGreen);
    await selects(site, "shop", await site.pods("color=green"));
  });
  assert.equal(loggedOut, usersCount);

  await selects(site, "shop-blue", await site.pods("color=blue"));
  await site.sh(commands.switchToGreen.replace("service shop", "service shop-blue"));
  await selects(site, "shop-blue", []);
}

export async function longest(site: Site): Promise<void> {
  await writeChart(site);
  const together = Number(stated(/the release and the chart may have (\d+) characters/));
  const release = "r".repeat(together - "shop".length);
  const install = (name: string) => `helm install ${name} ./shop --set sessioncastCluster=shop`;
  await assert.rejects(site.sh(install(`${release}r`)), /no more than 63 characters/);
  await site.sh(`helm uninstall ${release}r; ${install(release)}`);
  await site.apply(stringify(appService));
  await site.logUsersIn();
  await site.survives("a rollout", "kubectl rollout restart deployments");
}

/** The cluster has the longest name that the guide allows. */
export async function overlay(site: Site): Promise<void> {
  const cluster = "c".repeat(Number(stated(/The value may have (\d+) characters/)));
  await followSteps(site, "base", { replicas: 2 });
  await site.sh(`sed -i s/CLUSTER=shop/CLUSTER=${cluster}/ base/kustomization.yaml
    kubectl create secret generic ${cluster}-sessioncast --from-file=key=shop-key`);
  site.write("kustomization.yaml", "resources: [base]\n");
  await deployComponent(site);
  const entry = {
    name: `${cluster}-sessioncast`,
    namespace: site.name,
    behavior: "merge",
    literals: ["SESSIONCAST_LOG_LEVEL=warn"],
  };
  site.write("kustomization.yaml", stringify({ resources: ["base"], configMapGenerator: [entry] }));
  await site.survives("an overlay adds a setting", commands.apply);
  const variables = await site.sh("kubectl exec deployment/shop --container sessioncast -- env");
  assert.match(variables, /^SESSIONCAST_LOG_LEVEL=warn$/m);
}

export async function quota(site: Site): Promise<void> {
  const resources = { requests: { cpu: "100m" }, limits: { cpu: "1" } };
  await followSteps(site, ".", { replicas: 2, container: { resources } });
  await site.apply(stringify(appService));
  await site.sh(`kubectl create quota cpu --hard limits.cpu=16
    kubectl wait quota/cpu --for jsonpath={.status.used} --timeout 10m
    kubectl apply --kustomize .`);
  await atLast("the pods are rejected", async () =>
    /must specify limits.cpu for: sessioncast,/.test(await site.sh("kubectl get events")),
  );
  const initContainers = [
    { name: "sessioncast-exporter", resources: { limits: { cpu: "100m" } } },
    { name: "sessioncast", resources },
  ];
  const patch = stringify({
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name: "shop", namespace: site.name },
    spec: { template: { spec: { initContainers } } },
  });
  const own = site.read("kustomization.yaml");
  site.write("kustomization.yaml", own + stringify({ patches: [{ patch }] }));
  await deployComponent(site);
  await site.survives("a rollout", commands.restart);
}

export async function stateful(site: Site): Promise<void> {
  const read = (file: string) => readFileSync(join(ownCheckout, "config/kubernetes", file), "utf8");
  const lines = blockWith("# Paste")
    .replace(/\{\{.*\}\}/, "shop")
    .replace(/ +# Paste.*/, () => read("sidecar.yaml").match(/^ +initContainers:.*/ms)?.[0] ?? "");
  site.write("plain.yaml", plainDeployment({ replicas: 2 }).replace("Deployment", "StatefulSet"));
  site.write("lines.yaml", `spec:\n${lines}`);
  const own = await site.sh("kubectl patch --local -f plain.yaml --patch-file lines.yaml -o yaml");
  await site.deploy([own, read("services.yaml"), stringify(appService)].join("---\n"));
  await site.survives("a rollout", "kubectl rollout restart statefulset/shop");
}

/** Blue has connect-redis and no sidecar, and green has the store for Node. */
export async function move(site: Site): Promise<void> {
  const host = process.env.GATEWAY ?? assert.fail("the cluster names its gateway");
  const url = `redis://${host}:6379`;
  const flags = ["--bind", host, "--protected-mode", "no", "--save", ""];
  const redis = TestProcess.spawn(["redis-server", ...flags]);
  try {
    await atLast("Redis listens", () => redis.output.includes("Ready to accept"));
    await moveFrom(site, url);
  } finally {
    await redis.stop("SIGKILL");
  }
}

async function moveFrom(site: Site, url: string): Promise<void> {
  const container = {
    command: ["node", "redis.mjs"],
    env: [{ name: "REDIS_URL", value: url }],
    envFrom: [{ secretRef: { name: "shop" } }],
  };
  await writeColours(site, "folders");
  site.write("blue/shop.yaml", plainDeployment({ replicas: 2, container }));
  const blueLines = blockWith("nameSuffix").replaceAll("green", "blue");
  site.write("blue/kustomization.yaml", `resources: [shop.yaml]\n${blueLines}`);
  await applyBlueService(site);
  await site.sh("kubectl apply --kustomize blue");
  await site.logUsersIn();

  const [line = ""] = sections.migrate.shellBlocks;
  const copy = `kubectl exec deployment/shop-green --container sessioncast -- ${line.replace(/redis:\S+/, url)}`;
  addRedisSocket(site, "green");
  await site.survives("green starts", commands.startGreen);
  await site.survives("the first import", copy);
  await site.survives("the stop, the second import and the switch", async () => {
    await site.sh(codeIn(sections.moveOnKubernetes.text, "kubectl scale"));
    await atLast("blue has gone", async () => (await site.pods("color=blue")).length === 0);
    site.say(await site.sh(copy + commands.switchToGreen));
  });
  await site.survives("the removal of blue", commands.removeBlue);
}
