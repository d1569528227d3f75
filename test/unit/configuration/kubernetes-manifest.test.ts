/** The parts of config/kubernetes.yaml that have to agree, which no schema can check. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { loadConfiguration } from "../../../src/configuration/configuration.ts";
import { inCheckout } from "../../support/checkout.ts";
import { blockWith } from "../../support/kubernetes/page.ts";
import {
  deployment,
  environmentOf,
  exporterSpec,
  graceMs,
  headlessService,
  preStopMs,
  readyService,
  sidecarSpec,
} from "../../support/pods/kubernetes-manifest.ts";

const { configuration } = loadConfiguration({ environment: environmentOf(sidecarSpec), flags: {} });
const { gossip, local } = configuration;
const { startupProbe, readinessProbe, livenessProbe } = sidecarSpec;

test("the manifest asks for the behaviour that the model of pods assumes", () => {
  deepEqual({ app: "shop", ...headlessService.spec.selector }, deployment.template.metadata.labels);
  equal(headlessService.spec.publishNotReadyAddresses, true);
  equal(deployment.strategy.rollingUpdate.maxUnavailable, 0);
  equal(sidecarSpec.restartPolicy, "Always");
});

test("the grace period covers preStop, the app's end, the handover and leaving", () => {
  const [appEndMs, leavingMs] = [19_000, 6_000];
  ok(preStopMs + appEndMs + Math.max(gossip.handoverMs, local.lingerMs) + leavingMs <= graceMs);
});

test("the startup probe outlasts discovery", () => {
  ok(startupProbe.periodSeconds * startupProbe.failureThreshold * 1_000 > 2 * gossip.discoveryMs);
});

test("the startup probe needs no proxy of a service mesh, which may start after it", () => {
  deepEqual(startupProbe.exec?.command, ["sessioncast", "health", "--ready"]);
});

test("the second Service lists the ready ones of the same pods", () => {
  deepEqual(gossip.readyPeers, [readyService.metadata.name]);
  deepEqual(readyService.spec.selector, headlessService.spec.selector);
  equal(readyService.spec.publishNotReadyAddresses, undefined);
});

test("the page adds the sidecar in at most 12 lines, with the manifest's grace period", () => {
  const added = blockWith("# add").match(/.*# add$/gm) ?? [];
  ok(added.length + blockWith("components:").trim().split("\n").length <= 12);
  ok(added.join().includes(`terminationGracePeriodSeconds: ${graceMs / 1_000} `));
});

test("the sidecar container uses the image's user, and the exporter's port", () => {
  const image = readFileSync(inCheckout("config/Dockerfile"), "utf8");
  const { runAsUser, runAsGroup } = sidecarSpec.securityContext;
  ok(image.includes(`\nUSER ${runAsUser}:${runAsGroup}\n`));
  for (const { httpGet } of [readinessProbe, livenessProbe]) {
    equal(String(httpGet?.port), exporterSpec.args.at(-1));
  }
});
