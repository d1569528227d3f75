/** What kubectl and Helm make of the manual's page in each layout. None of this needs a cluster. */
import { strict as assert } from "node:assert";
import { spawnSync } from "node:child_process";
import { rmSync } from "node:fs";
import { test } from "node:test";
import { parse, parseAllDocuments, stringify } from "yaml";
import {
  followSteps,
  forHelm,
  writeChart,
  writeColours,
} from "../../support/kubernetes/layouts.ts";
import { commands, stated } from "../../support/kubernetes/page.ts";
import { Site } from "../../support/kubernetes/site.ts";

/** Runs a test in a folder of its own, whose namespace is `webapp`, if these programs are there. */
function layout(name: string, programs: string[], body: (site: Site) => Promise<void>): void {
  const missing = programs.find((each) => spawnSync("sh", ["-c", `command -v ${each}`]).status);
  test(name, { skip: missing !== undefined && `${missing} is missing` }, async (t) => {
    const site = new Site("webapp");
    t.after(() => rmSync(site.home, { recursive: true }));
    await body(site);
  });
}

async function render(site: Site, command: string) {
  return parseAllDocuments(await site.sh(command)).map((document) => {
    assert.deepEqual(document.errors, []);
    return document.toJS();
  });
}

type Objects = Awaited<ReturnType<typeof render>>;

/** Returns what a Deployment's sidecar depends on, and asserts that all of it is in its namespace. */
function sidecarOf(objects: Objects, name: string) {
  const { metadata, spec } = objects.find(
    (each) => each.kind === "Deployment" && each.metadata.name === name,
  );
  const find = (kind: string, wanted: string) =>
    objects.find(
      (each) =>
        each.kind === kind &&
        each.metadata.name === wanted &&
        each.metadata.namespace === metadata.namespace,
    ) ?? assert.fail(`${name} lacks the ${kind} ${wanted}`);
  const pod = spec.template;
  const { env, envFrom = [] } = pod.spec.initContainers[1];
  const settings: Record<string, string> = {};
  for (const { configMapRef } of envFrom) {
    Object.assign(settings, find("ConfigMap", configMapRef.name).data);
  }
  for (const { name: variable, value, valueFrom } of env) {
    settings[variable] =
      value ?? pod.metadata.annotations[valueFrom.fieldRef.fieldPath.split("'")[1]];
  }
  const services = [settings.SESSIONCAST_GOSSIP_PEERS, settings.SESSIONCAST_GOSSIP_READY_PEERS];
  return {
    settings,
    shared: {
      cluster: settings.SESSIONCAST_CLUSTER,
      secret: pod.spec.volumes.find((volume: object) => "secret" in volume).secret.secretName,
      label: pod.metadata.labels.sessioncast,
      selectors: services.map((service = "") => find("Service", service).spec.selector),
    },
  };
}

/** What all pods have in common that share the sessions of a cluster. */
const sharedIn = (cluster: string) => ({
  cluster,
  secret: `${cluster}-sessioncast`,
  label: cluster,
  selectors: [{ sessioncast: cluster }, { sessioncast: cluster }],
});

/** The colours share their sessions, and neither has an object or a pod of the other. */
async function assertColours(site: Site, command: (colour: string) => string): Promise<void> {
  const names: string[] = [];
  for (const color of ["blue", "green"]) {
    const objects = await render(site, command(color));
    assert.deepEqual(sidecarOf(objects, `shop-${color}`).shared, sharedIn("shop"));
    const { selector, template } = objects.find(({ kind }) => kind === "Deployment").spec;
    assert.match(JSON.stringify(selector), new RegExp(color));
    assert.equal(template.metadata.labels.color, color);
    names.push(...objects.map(({ kind, metadata }) => `${kind}/${metadata.name}`));
  }
  assert.deepEqual([...new Set(names)], names);
}

layout("the steps work for a Deployment that names its namespace", ["kubectl"], async (site) => {
  await followSteps(site);
  const objects = await render(site, "kubectl kustomize .");
  assert.deepEqual(sidecarOf(objects, "shop").shared, sharedIn("shop"));
  assert.deepEqual(
    objects.map(({ metadata }) => metadata.namespace),
    Array(4).fill("webapp"),
  );
});

layout("two apps under one parent each have their own cluster", ["kubectl"], async (site) => {
  const apps = ["shop", "my-blog"];
  for (const name of apps) await followSteps(site, name, { name });
  site.write("parent/kustomization.yaml", "namespace: live\nresources: [../shop, ../my-blog]\n");
  const objects = await render(site, "kubectl kustomize parent");
  for (const name of apps) assert.deepEqual(sidecarOf(objects, name).shared, sharedIn(name));
});

layout(
  "an overlay adds a prefix, and merges settings into `sessioncast`",
  ["kubectl"],
  async (site) => {
    await followSteps(site, "base", { name: "my-blog" });
    site.write(
      "test/kustomization.yaml",
      `resources: [../base]
namePrefix: test-
configMapGenerator: [{ name: sessioncast, behavior: merge, literals: [SESSIONCAST_LOG_LEVEL=debug] }]`,
    );
    const { settings, shared } = sidecarOf(
      await render(site, "kubectl kustomize test"),
      "test-my-blog",
    );
    assert.deepEqual(shared, sharedIn("my-blog"));
    assert.equal(settings.SESSIONCAST_GOSSIP_PEERS, "test-my-blog-sessioncast");
    assert.equal(settings.SESSIONCAST_LOG_LEVEL, "debug");
  },
);

layout(
  "an overlay that names the namespace uses the ConfigMap's new name",
  ["kubectl"],
  async (site) => {
    await followSteps(site, "base");
    const build = (name: string) => {
      const entry = {
        name,
        namespace: site.name,
        behavior: "merge",
        literals: ["SESSIONCAST_LOG_LEVEL=warn"],
      };
      site.write(
        "test/kustomization.yaml",
        stringify({ resources: ["../base"], configMapGenerator: [entry] }),
      );
      return render(site, "kubectl kustomize test");
    };
    assert.equal(
      sidecarOf(await build("shop-sessioncast"), "shop").settings.SESSIONCAST_LOG_LEVEL,
      "warn",
    );
    await assert.rejects(build("sessioncast"), /cannot merge/);
  },
);

for (const kind of ["overlays", "folders"] as const) {
  layout(`blue and green as ${kind} share sessions, and no object`, ["kubectl"], async (site) => {
    await writeColours(site, kind);
    await assertColours(site, (colour) => `kubectl kustomize ${colour}`);
  });
}

layout("blue and green as Helm releases share sessions, and no object", ["helm"], async (site) => {
  await writeChart(site);
  const install = forHelm(commands.startGreen).replace(/\n.*/s, "").replace("install", "template");
  await assertColours(site, (colour) => install.replaceAll("green", colour));
  await assert.rejects(site.sh("helm template preview ./shop"), /set sessioncastCluster/);
});

layout(
  "the switch moves the Service from one Helm release to the other",
  ["kubectl", "helm"],
  async (site) => {
    await writeChart(site);
    const install = forHelm(commands.startGreen)
      .replace(/\n.*/s, "")
      .replace("install", "template");
    const colours = ["blue", "green"];
    const releases = await Promise.all(
      colours.map((each) => render(site, install.replaceAll("green", each))),
    );
    const selectedBy = (selector: object) =>
      colours.filter((_, at) => {
        const { labels } = (releases[at] ?? []).find(({ kind }) => kind === "Deployment").spec
          .template.metadata;
        return Object.entries(selector).every(([name, value]) => labels[name] === value);
      });

    const selector = {
      ...parse(stated(/let it select only `(.+?)` and the colour/)),
      color: "blue",
    };
    assert.deepEqual(selectedBy(selector), ["blue"]);
    const service = {
      apiVersion: "v1",
      kind: "Service",
      metadata: { name: "shop" },
      spec: { selector },
    };
    site.write("service.yaml", stringify(service));
    const local = "--local --filename service.yaml --output yaml";
    const [switched] = await render(site, commands.switchToGreen.replace("service shop", local));
    assert.deepEqual(selectedBy(switched.spec.selector), ["green"]);
  },
);

layout("the longest names that the page allows just fit a Service", ["helm"], async (site) => {
  await writeChart(site);
  const together = Number(stated(/the release and the chart may have (\d+) characters/));
  const release = "r".repeat(together - "shop".length);
  const objects = await render(
    site,
    `helm template ${release} ./shop --set sessioncastCluster=shop`,
  );
  const services = objects.filter(({ kind }) => kind === "Service");
  assert.equal(Math.max(...services.map(({ metadata }) => metadata.name.length)), 63);
});
