/** The parts of config/kubernetes.yaml that have to agree, which no schema can check. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { loadConfiguration } from "../../../src/configuration/configuration.ts";
import {
  deployment,
  environmentOf,
  graceMs,
  headlessService,
  preStopMs,
  sidecarSpec,
} from "../../support/pods/kubernetes-manifest.ts";

const { configuration } = loadConfiguration({ environment: environmentOf(sidecarSpec), flags: {} });
const { gossip, local } = configuration;
const { startupProbe, readinessProbe, livenessProbe } = sidecarSpec;

test("the manifest asks for the behaviour that the model of pods assumes", () => {
  deepEqual(headlessService.spec.selector, deployment.template.metadata.labels);
  equal(headlessService.spec.publishNotReadyAddresses, true);
  equal(deployment.strategy.rollingUpdate.maxUnavailable, 0);
  equal(sidecarSpec.restartPolicy, "Always");
});

test("the grace period covers preStop, the app's end, the handover and leaving", () => {
  const [appEndMs, leavingMs] = [4_000, 6_000];
  ok(preStopMs + appEndMs + Math.max(gossip.handoverMs, local.lingerMs) + leavingMs <= graceMs);
});

test("the startup probe outlasts discovery", () => {
  ok(startupProbe.periodSeconds * startupProbe.failureThreshold * 1_000 > 2 * gossip.discoveryMs);
});

test("the receive buffer fits the default net.core.rmem_max", () => {
  ok(gossip.receiveBufferBytes <= 212_992);
});

test("the sidecar container uses the image's user and program", () => {
  const image = readFileSync(new URL("../../../../config/Dockerfile", import.meta.url), "utf8");
  const { runAsUser, runAsGroup } = sidecarSpec.securityContext;
  ok(image.includes(`\nUSER ${runAsUser}:${runAsGroup}\n`));
  for (const { exec } of [startupProbe, readinessProbe, livenessProbe]) {
    ok(image.includes(`\nENTRYPOINT ["${exec.command[0]}"]\n`));
  }
});
