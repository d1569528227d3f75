import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createKeyFile } from "../../../src/keys/key-file.ts";
import { ownCheckout, requireBuild } from "../checkout.ts";
import { NetworkLab, withoutLab } from "../processes/network-lab.ts";
import { RedisProcess } from "../redis/redis-process.ts";
import { sidecarSpec } from "./kubernetes-manifest.ts";
import { Pod, type PodOptions, type Signalling } from "./pod.ts";
import { Container, imagePath, type Sandbox } from "./pod-container.ts";
import { PodDns } from "./pod-dns.ts";
import { makeVolumes } from "./pod-volumes.ts";

/** Returns the reason why this machine cannot run pods, or false if it can. */
export async function withoutPods(): Promise<string | false> {
  requireBuild();
  const reason = withoutLab();
  if (reason) return reason;
  const cluster = new PodCluster({});
  try {
    // The trial runs nothing of sessioncast, so that a bug there cannot skip a test.
    const container = new Container(cluster.makeSandbox(), sidecarSpec, ownCheckout);
    const trial = container.run("--eval", `fs.readdirSync("${imagePath}/node_modules")`);
    return (await trial.ended) !== 0 && `this machine cannot run containers: ${trial.output}`;
  } finally {
    await cluster.close();
  }
}

/** A model of what Kubernetes makes of config/kubernetes.yaml: pods, DNS and a load balancer. */
export class PodCluster {
  readonly lab = new NetworkLab(0);
  readonly #directory = mkdtempSync(join(tmpdir(), "sessioncast-pods-"));
  readonly dns = new PodDns(this.#directory);
  /** The pods that exist, ready or not. DNS lists them all, as with publishNotReadyAddresses. */
  pods: readonly Pod[] = [];
  /** Whether failing lookups of pods made from now on time out, instead of failing at once. */
  lookupsHang = false;
  readonly #keyFile = join(this.#directory, "key");
  #options: PodOptions;
  #redis: RedisProcess | undefined;
  readonly #removed: Pod[] = [];
  #turn = 0;

  constructor(options: PodOptions) {
    this.#options = options;
    createKeyFile(this.#keyFile);
  }

  get log(): string {
    return [...this.#removed, ...this.pods].map((pod) => pod.log).join("");
  }

  /** Starts a Redis on a host of its own, for the apps of all pods that are added from now on. */
  async useRedis(): Promise<void> {
    const own = this.lab.addHost();
    this.#redis = await RedisProcess.start({ port: 6379, hosts: { own, master: own } });
    this.#options = { ...this.#options, redisUrl: `redis://${own.address}` };
  }

  /** Chooses the pod for a request by round robin. */
  route(): Pod {
    const routed = this.pods.filter((pod) => pod.isRouted);
    const pod = routed[this.#turn++ % routed.length];
    if (pod === undefined) throw new Error("no pod is ready");
    return pod;
  }

  makeSandbox(): Sandbox {
    const host = this.lab.addHost();
    if (this.lookupsHang) this.lab.block(53, host);
    const number = String(this.lab.hosts.length).padStart(5, "0");
    const name = `shop-${randomBytes(5).toString("hex")}-${number}`;
    const directory = join(this.#directory, number);
    makeVolumes(directory, this.#keyFile);
    return { name, host, directory, dnsDirectory: this.#directory };
  }

  /** Adds a pod with a new name and a new address, and does not start it. */
  add(): Pod {
    const pod = new Pod(this.makeSandbox(), this.#options);
    this.#setPods([...this.pods, pod]);
    return pod;
  }

  async delete(pod: Pod, signalling: Signalling = "in order"): Promise<void> {
    await pod.terminate(signalling);
    await this.remove(pod);
  }

  /** Takes a pod away at once, as when its machine is lost. */
  async remove(pod: Pod): Promise<void> {
    this.lab.unplug(pod.host);
    await pod.kill();
    this.#removed.push(pod);
    this.#setPods(this.pods.filter((other) => other !== pod));
  }

  /** Starts all missing pods at once, or deletes the oldest ones at once. */
  async scale(replicas: number, signalling?: Signalling): Promise<void> {
    const missing = replicas - this.pods.length;
    const added = Array.from({ length: Math.max(0, missing) }, () => this.add());
    const surplus = this.pods.slice(0, Math.max(0, -missing));
    await allFinished<unknown>([
      ...added.map((pod) => pod.start()),
      ...surplus.map((pod) => this.delete(pod, signalling)),
    ]);
  }

  /** Replaces all pods with maxUnavailable 0. A terminating pod does not count as surge. */
  async rollOut(maxSurge: number, signalling?: Signalling): Promise<void> {
    const old = [...this.pods];
    const replaceNext = async (): Promise<void> => {
      const pod = old.shift();
      if (pod === undefined) return;
      await this.add().start();
      await allFinished([this.delete(pod, signalling), replaceNext()]);
    };
    await allFinished(Array.from({ length: maxSurge }, replaceNext));
  }

  async close(): Promise<void> {
    await Promise.all(this.pods.map((pod) => pod.kill()));
    await this.#redis?.close();
    this.dns.close();
    this.lab.remove();
    rmSync(this.#directory, { recursive: true, force: true });
  }

  #setPods(pods: readonly Pod[]): void {
    this.pods = pods;
    this.dns.publish(pods.map(({ host }) => host.address));
  }
}

/** Rejects only when all steps have ended, so that none goes on in a closed cluster. */
export async function allFinished<T>(steps: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(steps);
  return Promise.all(steps);
}
