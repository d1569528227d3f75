/** The files for containers, against what the sidecar that they run would make of them. */

import { deepEqual, equal, ok } from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import { test } from "node:test";
import { parse } from "yaml";
import { parseDuration } from "../../../src/base/duration.ts";
import { parseSize } from "../../../src/base/size.ts";
import { loadConfiguration } from "../../../src/configuration/configuration.ts";
import { memoryBudget } from "../../../src/daemon/memory/memory-budget.ts";
import { inCheckout } from "../../support/checkout.ts";

interface Service {
  readonly image: string;
  readonly build?: object;
  readonly pull_policy?: string;
  readonly environment?: Readonly<Record<string, string>>;
  readonly hostname: string;
  readonly volumes: readonly string[];
  readonly mem_limit?: string;
  readonly stop_grace_period?: string;
  readonly depends_on?: Readonly<Record<string, object>>;
}

interface Compose {
  readonly services: Readonly<Record<string, Service>>;
  readonly volumes: Readonly<Record<string, object | null>>;
}

const text = readFileSync(inCheckout("config/compose.yaml"), "utf8");
const { services, volumes } = parse(text, { merge: true, strict: true }) as Compose;
const sidecars = Object.values(services).filter(({ image }) => image === "sessioncast");

test("sidecars in containers are configured as their file says", () => {
  equal(new Set(sidecars.map(({ hostname }) => hostname)).size, 2);
  for (const { environment = {}, ...service } of sidecars) {
    // Refuses what it does not know.
    const { configuration } = loadConfiguration({ environment, flags: {} });
    const { gossip, sessions } = configuration;
    const targets = service.volumes.map((volume) => volume.split(":")[1]);
    deepEqual(targets, ["/run/sessioncast", sessions.directory, dirname(gossip.keyFile)]);
    const graceMs = parseDuration(service.stop_grace_period ?? "") ?? 0;
    ok(graceMs > gossip.handoverMs + 6_000, "it is killed before it has handed over");
    const [, heapMebi] = /^--max-old-space-size=(\d+) /.exec(environment.NODE_OPTIONS ?? "") ?? [];
    const heapBytes = Number(heapMebi) * 1_048_576;
    const totalBytes = parseSize(service.mem_limit ?? "") ?? 0;
    const memory = { heapBytes, totalBytes, freeBytes: totalBytes };
    const { storeBytes, stubsMax } = memoryBudget(memory, sessions);
    ok(storeBytes >= sessions.bytesMax, "there is no room for all sessions");
    equal(stubsMax, sessions.stubsMax);
  }
});

test("each app in a container has the socket of one sidecar, and outlives none", () => {
  for (const app of [services["app-1"], services["app-2"]]) {
    const [name = ""] = Object.keys(app?.depends_on ?? {});
    deepEqual(app?.volumes, [services[name]?.volumes[0]]);
  }
  const mounted = sidecars.flatMap((sidecar) => sidecar.volumes.map((each) => each.split(":")[0]));
  deepEqual(mounted.sort(), ["key", ...Object.keys(volumes)].sort(), "only the key is shared");
});

test("the image is built once, and never pulled", () => {
  equal(sidecars.filter(({ build }) => build !== undefined).length, 1);
  ok(sidecars.every((sidecar) => sidecar.pull_policy === "never"));
});

test("all source files of the image exist", () => {
  const lines = readFileSync(inCheckout("config/Dockerfile"), "utf8").split("\n");
  const copied = lines
    .filter((line) => /^COPY (?!--from)/.test(line))
    .flatMap((line) => line.split(" ").slice(1, -1));
  ok(copied.includes("src"));
  deepEqual(
    copied.filter((name) => !existsSync(inCheckout(name))),
    [],
  );
});
