import { readdirSync, statSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { Prng } from "../../../src/base/prng.ts";
import type { Client } from "../../../src/client/connect.ts";
import { DiskSite, diskOf } from "../processes/disk-site.ts";
import type { SidecarProcess } from "../processes/sidecar-process.ts";

const nodeCount = 3;

/** What clients were told; undefined: that the session was destroyed. */
type Told = Map<string, number | undefined>;

/**
 * Three nodes under load, all killed in one moment, of which one also loses the end of a file. What
 * clients were told before all devices had it must be there again.
 */
export class PowerCuts {
  readonly site: DiskSite;
  readonly nodes: readonly SidecarProcess[];
  readonly #prng: Prng;
  readonly #told: Told = new Map();
  /** Sessions that a request was about when the power went: it may have been done. */
  readonly #unsure = new Set<string>();
  #written = 0;
  #isCut = false;

  private constructor(site: DiskSite, prng: Prng) {
    this.site = site;
    this.#prng = prng;
    const names = Array.from({ length: nodeCount }, (_, index) => `app-${index}`);
    this.nodes = names.map((name) => site.add(name));
  }

  static async open(prng: Prng): Promise<PowerCuts> {
    const cuts = new PowerCuts(await DiskSite.open(), prng);
    await Promise.all(cuts.nodes.map((node) => node.start()));
    return cuts;
  }

  get written(): number {
    return this.#written;
  }

  /** Returns what is wrong afterwards. */
  async cut(): Promise<string[]> {
    this.#isCut = false;
    this.#unsure.clear();
    const clients = await Promise.all(this.nodes.map((node) => node.client()));
    const loads = clients.map((client, index) => this.#load(client, index));
    const goal = this.#written + 300;
    while (this.#written < goal) await pause(1);
    const told = new Map(this.#told);
    const sinceMs = performance.now();
    await Promise.all(this.nodes.map((node) => haveAllFrom(node, sinceMs)));
    this.#isCut = true;
    await Promise.all(this.nodes.map((node) => node.kill("SIGKILL")));
    await Promise.all(loads);
    this.#tear(this.#prng.pick(this.nodes) as SidecarProcess);
    const [first, ...others] = this.nodes;
    const order = this.#prng.chance(0.5) ? [...others, first] : this.nodes;
    for (const node of order) await node?.launch();
    await this.site.cluster.converged();
    return this.#missing(told);
  }

  /** Cuts the newest journal of a node anywhere: the other two have what was there. */
  #tear(node: SidecarProcess): void {
    const directory = this.site.directoryOf(node.node);
    const journals = readdirSync(directory).filter((name) => name.endsWith(".journal"));
    const path = join(directory, journals.sort().at(-1) ?? "");
    truncateSync(path, this.#prng.below(statSync(path).size + 1));
  }

  /** A client that changes its own sessions, and waits until all nodes have each change. */
  async #load(client: Client, index: number): Promise<void> {
    const options = { ack: nodeCount - 1, ackTimeoutMs: 10_000 };
    while (!this.#isCut) {
      this.#written += 1;
      const value = this.#written;
      const id = `load-${index}-${this.#prng.below(200)}`;
      this.#unsure.add(id);
      try {
        if (this.#prng.chance(0.1)) {
          await client.destroy(id, options);
          this.#told.set(id, undefined);
        } else if (this.#told.get(id) === undefined) {
          await client.create(id, { value }, options);
          this.#told.set(id, value);
        } else {
          await client.patch(id, { set: { value }, ...options });
          this.#told.set(id, value);
        }
        this.#unsure.delete(id);
      } catch (error) {
        if (!this.#isCut) throw error;
      }
    }
  }

  async #missing(told: Told): Promise<string[]> {
    const wrong: string[] = [];
    for (const node of this.nodes) {
      const client = await node.client();
      for (const [id, value] of told) {
        const held = (await client.get<{ value: number }>(id))?.attributes.value;
        const isRight = value === undefined ? held === undefined : (held ?? 0) >= value;
        // A later change may have been kept, too.
        if (isRight || this.#unsure.has(id) || this.#told.get(id) !== value) continue;
        wrong.push(`${node.node}: ${id} is ${held}, and not ${value}`);
      }
    }
    for (const id of new Set([...this.#told.keys(), ...this.#unsure])) {
      const held = (await (await this.nodes[0]?.client())?.get<{ value: number }>(id))?.attributes;
      this.#told.set(id, held?.value);
    }
    return wrong;
  }
}

/** Resolves when the device has all changes from before this time. */
async function haveAllFrom(node: SidecarProcess, sinceMs: number): Promise<void> {
  for (;;) {
    const askedMs = performance.now();
    const { isKeeping, pendingMs } = diskOf(await node.stats());
    if (isKeeping && pendingMs < askedMs - sinceMs) return;
    await pause(1);
  }
}
