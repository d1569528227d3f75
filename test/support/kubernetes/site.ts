import { strict as assert } from "node:assert";
import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";
import { ownCheckout } from "../checkout.ts";
import { manifestText } from "../pods/kubernetes-manifest.ts";
import { commands } from "./page.ts";
import { Users } from "./users.ts";

export interface RealPod {
  readonly metadata: { name: string; uid: string; deletionTimestamp?: string };
  readonly spec: { nodeName: string };
  readonly status: {
    podIP?: string;
    conditions?: { type: string; status: string }[];
    initContainerStatuses?: { name: string; containerID?: string; restartCount: number }[];
  };
}

interface Harm {
  readonly loggedOut: number;
  /** The number of logouts whose cookies work again. */
  readonly undone: number;
}

/** Kubernetes takes minutes for some things, and each question starts a process. */
export async function atLast(what: string, holds: () => Promise<boolean> | boolean): Promise<void> {
  const endMs = performance.now() + 600_000;
  while (!(await holds())) {
    assert(performance.now() < endMs, `never: ${what}`);
    await pause(2_000);
  }
}

export function isReady({ metadata, status: { conditions = [] } }: RealPod): boolean {
  const passes = conditions.some(({ type, status }) => type === "Ready" && status === "True");
  return passes && metadata.deletionTimestamp === undefined;
}

/** Reads a file of the cgroup of a pod's sidecar or exporter. */
export function readCgroup(pod: RealPod, container: string, file: string): string {
  const found = pod.status.initContainerStatuses?.find(({ name }) => name === container);
  const ofPod = `${pod.spec.nodeName}/kubepods/burstable/pod${pod.metadata.uid}`;
  const id = found?.containerID?.split("//")[1];
  return readFileSync(`/sys/fs/cgroup/cpuacct/${ofPod}/${id}/${file}`, "utf8");
}

/** An app with its users and its operator's shell, in a namespace of the cluster of .ci/kubernetes. */
export class Site {
  readonly name: string;
  readonly home = mkdtempSync(join(tmpdir(), "site-"));
  readonly #users = new Users();

  constructor(name: string) {
    this.name = name;
  }

  async open(): Promise<void> {
    await this.sh(`kubectl create namespace ${this.name}
      kubectl label namespace ${this.name} pod-security.kubernetes.io/enforce=restricted
      kubectl wait --for create serviceaccount/default --timeout 5m
      cd "$CHECKOUT"
      ${commands.createSecrets}`);
  }

  async close(): Promise<void> {
    this.#users.stop();
    await this.sh(`kubectl delete deployments,statefulsets,replicasets,jobs --all
      kubectl delete pods --all --now --wait=false`);
  }

  async sh(lines: string): Promise<string> {
    const script = `kubectl() { command kubectl --namespace ${this.name} "$@"; }
      helm() { command helm --namespace ${this.name} "$@"; }
      ${lines}`;
    // Outside the cluster of .ci/kubernetes, the variable would name a cluster of the developer.
    const KUBECONFIG = process.env.KUBERNETES_WORK ? process.env.KUBECONFIG : "/dev/null";
    const env = { ...process.env, HOME: this.home, CHECKOUT: ownCheckout, KUBECONFIG };
    const words = ["--norc", "-eo", "pipefail", "-c", script];
    return (await promisify(execFile)("bash", words, { cwd: this.home, env })).stdout;
  }

  read(file: string): string {
    return readFileSync(join(this.home, file), "utf8");
  }

  write(file: string, content: string): void {
    mkdirSync(dirname(join(this.home, file)), { recursive: true });
    writeFileSync(join(this.home, file), content);
  }

  say(text: string): void {
    process.stdout.write(`${this.name}: ${text}\n`);
  }

  async apply(manifest: string): Promise<void> {
    this.write("kubernetes.yaml", manifest);
    await this.sh(commands.applyManifest);
  }

  /** Starts the site, and logs its users in. */
  async deploy(manifest: string = manifestText): Promise<void> {
    await this.apply(manifest);
    await this.logUsersIn();
  }

  async logUsersIn(): Promise<void> {
    await this.measure("first deploy", async () => {
      await this.settled();
      const host = await this.sh("kubectl get service shop -o jsonpath={.spec.clusterIP}");
      this.#users.start(`http://${host}`);
    });
  }

  async pods(selector = "app=shop,!job-name"): Promise<RealPod[]> {
    return JSON.parse(await this.sh(`kubectl get pods --selector ${selector} -o json`)).items;
  }

  async somePod(): Promise<RealPod> {
    return (await this.pods()).find(isReady) ?? assert.fail("no pod is ready");
  }

  logOf({ metadata }: RealPod): Promise<string> {
    return this.sh(commands.log.replace("POD", metadata.name));
  }

  /** Waits until all rollouts are over and their old pods have gone. */
  async settled(): Promise<void> {
    await this.sh("kubectl rollout status deployments,statefulsets --timeout 10m");
    const replicas = await this.sh(
      "kubectl get deployments,statefulsets -o jsonpath={.items[*].spec.replicas}",
    );
    const count = replicas.split(" ").reduce((sum, each) => sum + Number(each), 0);
    await atLast("only ready pods are left", async () => {
      const pods = await this.pods();
      return pods.length === count && pods.every(isReady);
    });
  }

  /** Counts the harm that an event does. Failed requests are only shown: CPU decides them. */
  async measure(title: string, event: () => Promise<unknown>): Promise<Harm> {
    const startMs = performance.now();
    await event();
    const endMs = performance.now();
    await atLast("all users get a page", () => this.#users.areServedSince(endMs));
    const undone = await this.#users.countUndone();
    const { loggedOut, logouts, failures, requests } = this.#users.takeTally();
    this.say(
      `${title}: ${Math.round((endMs - startMs) / 1_000)} s, ${loggedOut.size} users logged out, ` +
        `${logouts} new logouts, ${undone} undone, ` +
        `${failures.length} of ${requests} requests failed ${[...new Set(failures)].join(", ")}`,
    );
    return { loggedOut: loggedOut.size, undone };
  }

  /** Asserts that an event or a command does no harm, and that the site settles by itself. */
  async survives(title: string, event: string | (() => Promise<unknown>)): Promise<void> {
    const harm = await this.measure(title, async () => {
      await (typeof event === "string" ? this.sh(event) : event());
      await this.settled();
    });
    assert.deepEqual(harm, { loggedOut: 0, undone: 0 }, `${title}: ${JSON.stringify(harm)}`);
  }
}
