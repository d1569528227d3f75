/** Writes the files of a user who follows the manual's page, in each layout that the page covers. */
import { strict as assert } from "node:assert";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parse, stringify } from "yaml";
import { ownCheckout } from "../checkout.ts";
import { appSpec, deployment, resources } from "../pods/kubernetes-manifest.ts";
import { codeIn } from "../procedures.ts";
import { blockWith, cellBeside, commands, sections } from "./page.ts";
import type { Site } from "./site.ts";

export const securityContext = { runAsNonRoot: true, seccompProfile: { type: "RuntimeDefault" } };
export const plainApp = { ...appSpec, env: undefined, volumeMounts: undefined };
export const appService = resources.find(({ kind, spec }) => kind === "Service" && !spec.clusterIP);

interface App {
  readonly name?: string;
  readonly namespace?: string;
  readonly replicas?: number;
  /** Fields that replace those of the app's container. */
  readonly container?: object;
}

/** A Deployment without a sidecar. */
export function plainDeployment({
  name = "shop",
  namespace,
  replicas = 3,
  container,
}: App): string {
  const labels = { app: name };
  const spec = { securityContext, containers: [{ ...plainApp, ...container }] };
  return stringify({
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name, namespace },
    spec: {
      ...deployment,
      replicas,
      strategy: undefined,
      selector: { matchLabels: { ...labels } },
      template: { metadata: { labels }, spec },
    },
  });
}

/** Writes the files of steps 1, 4 and 5 into a folder, for a Deployment that names its namespace. */
export async function followSteps(site: Site, folder = ".", app: App = {}): Promise<void> {
  const own = (words: string) =>
    blockWith(words)
      .replaceAll("shop", app.name ?? "shop")
      .replace("namespace: web", `namespace: ${site.name}`);
  site.write(`${folder}/plain.yaml`, plainDeployment({ ...app, namespace: site.name }));
  site.write(`${folder}/lines.yaml`, own("# add"));
  site.write(`${folder}/kustomization.yaml`, own("components:"));
  await site.sh(`cd ${folder}; cp -r "$CHECKOUT/config/kubernetes" sessioncast
    kubectl patch --local --filename plain.yaml --patch-file lines.yaml -o yaml >${app.name ?? "shop"}.yaml`);
}

/** Takes step 6, and logs the users in. */
export async function deployComponent(site: Site): Promise<void> {
  await site.apply(stringify(appService));
  await site.sh(commands.apply);
  await site.logUsersIn();
}

/** Adds the setting of step 2 for Redis clients. */
export function addRedisSocket(site: Site, folder = "."): void {
  const { text } = sections.guide;
  const setting = `${codeIn(text, "REDIS_SOCKET")}=${codeIn(text, "redis.sock")}`;
  const file = `${folder}/kustomization.yaml`;
  site.write(file, site.read(file).replace("literals: [", `$&${setting}, `));
}

/** Writes the folders `blue` and `green`. Each is an overlay of `base`, or has its own copy of the files. */
export async function writeColours(site: Site, layout: "overlays" | "folders"): Promise<void> {
  if (layout === "overlays") await followSteps(site, "base", { replicas: 2 });
  for (const colour of ["blue", "green"]) {
    if (layout === "folders") await followSteps(site, colour, { replicas: 2 });
    const file = `${colour}/kustomization.yaml`;
    const own = layout === "folders" ? site.read(file) : "resources: [../base]\n";
    site.write(file, own + blockWith("nameSuffix").replaceAll("green", colour));
  }
}

/** Writes the chart `shop`: the one that `helm create` makes, with the page's lines. */
export async function writeChart(site: Site): Promise<void> {
  await site.sh("helm create shop");
  const template = (file: string) =>
    readFileSync(join(ownCheckout, "config/kubernetes", file), "utf8")
      .replace(/(?<=(?: name|PEERS, value): )shop/g, cellBeside("the Services' names"))
      .replace(/\bshop\b/g, cellBeside("the Services' selectors"));
  const line = (key: string) =>
    blockWith("# Paste").match(new RegExp(`^ +${key}:.*\n`, "m"))?.[0] ?? assert.fail(key);
  const [deploymentFile, valuesFile] = ["shop/templates/deployment.yaml", "shop/values.yaml"];
  const own = site
    .read(deploymentFile)
    .replace(/^ {4}spec:\n/m, `${line("sessioncast")}$&${line("terminationGracePeriodSeconds")}`)
    .replace(/^ +image: .*\n/m, `$&${line("envFrom")}${line("volumeMounts")}`);
  site.write(deploymentFile, own + template("sidecar.yaml").match(/^ +initContainers:.*/ms));
  site.write("shop/templates/sessioncast.yaml", template("services.yaml"));
  const values = {
    replicaCount: 2,
    image: { repository: "registry.example/shop", tag: "1" },
    service: { type: "ClusterIP", port: 3000 },
    podLabels: { app: "shop" },
    // The chart's own probes allow one second, which a slow machine exceeds.
    livenessProbe: null,
    readinessProbe: { tcpSocket: { port: "http" }, periodSeconds: 2 },
    // The chart has this key already, so the page's line is merged into it.
    podSecurityContext: { ...securityContext, ...parse(line("securityContext")).securityContext },
    securityContext: appSpec.securityContext,
  };
  site.write(valuesFile, stringify({ ...parse(site.read(valuesFile)), ...values }));
}

/** Returns a block of the page with the commands that its comments give for Helm. */
export function forHelm(block: string): string {
  return block.replace(/.*# with Helm: /, "");
}
