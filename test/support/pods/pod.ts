import { strict as assert } from "node:assert";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { isHealthy } from "../../../src/cli/health-probe.ts";
import { connect } from "../../../src/client/connect.ts";
import { ownCheckout } from "../checkout.ts";
import type { Site } from "../frameworks/shop-process.ts";
import type { LabHost } from "../processes/network-lab.ts";
import type { Stats } from "../processes/sidecar-process.ts";
import type { TestProcess } from "../processes/test-process.ts";
import { eventually } from "../until.ts";
import { appSpec, graceMs, type Probe, preStopMs, sidecarSpec } from "./kubernetes-manifest.ts";
import { Container, imagePath, type Sandbox } from "./pod-container.ts";
import { sidecarSpecFor } from "./pod-image.ts";
import { makeEmptyDir } from "./pod-volumes.ts";

export interface PodOptions {
  /** The built checkout whose sidecar runs. The app is always that of this checkout. */
  readonly checkout?: string | undefined;
  /** Replaces the default time limit of the app's store, for a machine that may be slow. */
  readonly storeTimeoutMs?: number | undefined;
  /** The app keeps its sessions in this Redis, and leaves its sidecar unused. */
  readonly redisUrl?: string;
}

/**
 * A native sidecar gets SIGTERM "in order", when the app has ended. Ordinary containers are
 * stopped "together": the sidecar gets the signal when the app's preStop hook begins.
 */
export type Signalling = "in order" | "together";

type PodStats = Stats & { readonly unreachable: readonly unknown[] };

/** How long the load balancer still sends requests to a deleted pod. */
const balancerLagMs = 2_000;
const bin = `${imagePath}/bin/sessioncast.js`;
const web = { name: "web", mountPath: "/run/web" };

/**
 * Starts, probes and stops the containers of one pod as the kubelet does. It restarts nothing, and
 * gives probes no time limit, which would only measure the machine.
 */
export class Pod implements Site {
  readonly name: string;
  readonly host: LabHost;
  readonly origin = "http://localhost";
  readonly socketPath: string;
  /** Whether the load balancer sends requests to this pod. */
  isRouted = false;
  readonly #sidecarSocket: string;
  readonly #options: PodOptions;
  readonly #sidecarContainer: Container;
  readonly #appContainer: Container;
  readonly #deleted = new AbortController();
  #sidecar: TestProcess | undefined;
  #app: TestProcess | undefined;

  constructor(sandbox: Sandbox, options: PodOptions) {
    const { checkout = ownCheckout } = options;
    this.name = sandbox.name;
    this.host = sandbox.host;
    this.#options = options;
    this.#sidecarSocket = join(sandbox.directory, "sessioncast/sessioncast.sock");
    makeEmptyDir(join(sandbox.directory, web.name));
    this.socketPath = join(sandbox.directory, web.name, "http");
    const volumeMounts = [...appSpec.volumeMounts, web];
    this.#appContainer = new Container(sandbox, { ...appSpec, volumeMounts }, ownCheckout);
    this.#sidecarContainer = new Container(sandbox, sidecarSpecFor(checkout), checkout);
  }

  get log(): string {
    const heading = `--- ${this.name} at ${this.host.address}`;
    return `${heading}\n${this.#sidecar?.output ?? ""}--- its app\n${this.#app?.output ?? ""}`;
  }

  /** Resolves when the pod is ready. */
  async start(): Promise<this> {
    const { args, startupProbe, readinessProbe, livenessProbe } = sidecarSpec;
    const sidecar = this.#sidecarContainer.run(bin, ...args);
    this.#sidecar = sidecar;
    let tries = 0;
    do {
      const isDue = await this.#period(startupProbe);
      const mayStart = isDue && sidecar.running && tries++ < startupProbe.failureThreshold;
      assert(mayStart, `the sidecar has not started:\n${this.log}`);
    } while (!(await this.#passes(startupProbe)));
    await this.#startApp();
    await eventually(() => this.#passes(readinessProbe), `${this.name} is ready`);
    this.isRouted = true;
    void this.#watch(readinessProbe, (isReady) => {
      this.isRouted = isReady;
    });
    void this.#watch(livenessProbe, (isLive) => {
      if (isLive) return;
      sidecar.output += "killed, as the liveness probe has failed\n";
      void sidecar.stop("SIGKILL");
    });
    return this;
  }

  /** Runs a command of sessioncast in the sidecar's container, as `kubectl exec` does. */
  async exec(...words: readonly string[]): Promise<{ code: number | string; output: string }> {
    const command = this.#sidecarContainer.run(bin, ...words);
    return { code: await command.ended, output: command.output };
  }

  /** Keeps no connection open, since a sidecar that stops would wait for it as for an app. */
  async stats(): Promise<PodStats> {
    const client = await connect({ socket: this.#sidecarSocket, timeoutMs: 60_000 });
    return (await client.stats().finally(() => client.close())) as unknown as PodStats;
  }

  /** Rejects unless both containers exit with 0 within the grace period. */
  async terminate(signalling: Signalling): Promise<void> {
    this.#deleted.abort();
    const grace = setTimeout(() => void this.kill(), graceMs);
    if (signalling === "together") void this.#sidecar?.stop("SIGTERM");
    await pause(balancerLagMs);
    this.isRouted = false;
    await pause(preStopMs - balancerLagMs);
    const app = await this.#app?.stop("SIGTERM");
    // A second SIGTERM would end the sidecar without a handover.
    if (signalling !== "together") void this.#sidecar?.stop("SIGTERM");
    const sidecar = await this.#sidecar?.ended;
    clearTimeout(grace);
    assert(
      app === 0 && sidecar === 0,
      `app and sidecar ended with ${app} and ${sidecar} in ${this.name}`,
    );
  }

  async kill(): Promise<void> {
    this.#deleted.abort();
    this.isRouted = false;
    await Promise.all([this.#appContainer.kill(), this.#sidecarContainer.kill()]);
  }

  async #startApp(): Promise<void> {
    const script = `${imagePath}/test/support/pods/pod-app.ts`;
    const { storeTimeoutMs = "", redisUrl = "" } = this.#options;
    const socket = `${web.mountPath}/http`;
    const app = this.#appContainer.run(script, socket, String(storeTimeoutMs), redisUrl);
    this.#app = app;
    await eventually(() => {
      assert(app.running, `the app has not started:\n${this.log}`);
      return app.output.includes("listening");
    }, `the app of ${this.name} listens`);
  }

  async #watch(probe: Probe, report: (hasPassed: boolean) => void): Promise<void> {
    let failures = 0;
    while (await this.#period(probe)) {
      failures = (await this.#passes(probe)) ? 0 : failures + 1;
      if (!this.#deleted.signal.aborted) report(failures < probe.failureThreshold);
    }
  }

  /** Waits until the probe is due. Returns false if the pod is deleted first. */
  #period({ periodSeconds }: Probe): Promise<boolean> {
    return pause(periodSeconds * 1_000, true, { signal: this.#deleted.signal }).catch(() => false);
  }

  /** The model asks the sidecar itself, since an exporter for each pod would fill two cores. */
  #passes({ exec, httpGet }: Probe): Promise<boolean> {
    const needsReady = exec?.command.includes("--ready") ?? httpGet?.path === "/readyz";
    return isHealthy(this.#sidecarSocket, needsReady);
  }
}
