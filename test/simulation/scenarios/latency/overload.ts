import type { Prng } from "../../../../src/base/prng.ts";
import { limits } from "../../../support/limits.ts";
import { hold } from "../../judges/violation.ts";
import { calmOptions } from "../../options.ts";
import { Simulation } from "../../simulation.ts";
import { exponential, oneOf, prngFor } from "../../world/chance.ts";
import { Request } from "../../world/request.ts";
import type { SimNode } from "../../world/sim-node.ts";
import { Trace } from "../../world/trace.ts";

export const causes = ["requests", "neighbour", "freeze", "start", "zone"] as const;

export interface OverloadOptions {
  readonly seed: number;
  readonly nodes: number;
  readonly isUnicast: boolean;
  /** Too many requests, a busy host, a frozen third, all starting at once, or a third that dies. */
  readonly cause: (typeof causes)[number];
}

export interface Phase {
  /** Datagrams that were received, relative to the heartbeats, saves and receipts among them. */
  readonly excess: number;
  readonly medianMs: number;
  readonly failed: number;
  /** The cores that one node has used. */
  readonly cores: number;
}

const savesPerSecond = 10;
const causeMs = 20_000;
const recoveryMs = 15_000;
/** Heartbeats come in step, so any other window would hold one round more or less by chance. */
const measuredMs = 10 * limits.heartbeatStepMs;

export function drawOverload(seed: number, nodes?: number): OverloadOptions {
  const prng = prngFor(seed, "overload");
  const cause = causes[seed % causes.length] ?? "requests";
  return { seed, nodes: nodes ?? oneOf(prng, [8, 16, 20]), isUnicast: prng.chance(0.5), cause };
}

/** The cores of the shared host: what the manual asks for each node, and no less than two. */
function coresFor(nodes: number): number {
  return Math.max(2, Math.round(nodes * (nodes <= 20 ? 0.125 : nodes / 160)));
}

/**
 * Nodes that share the cores of one host serve ten saves a second, each read back on another node.
 * Something overloads them for a while. 15 s after its end, traffic and latency are within twice the
 * normal, no request fails, and no acknowledged session is lost. Then the cluster is idle again.
 */
export class Overload extends Simulation {
  readonly phases: Record<string, Phase> = {};
  readonly #cause: OverloadOptions["cause"];
  readonly #prng: Prng;
  readonly #saved: string[] = [];
  #requests = 0;

  constructor({ seed, nodes, isUnicast, cause }: OverloadOptions) {
    const calm = calmOptions(nodes, {}, 1);
    const paths = { unicast: isUnicast, seeds: isUnicast };
    super({ ...calm, seed, paths, cores: coresFor(nodes) }, new Trace());
    this.#cause = cause;
    this.#prng = prngFor(seed, "saves");
  }

  override run(): void {
    const isStart = this.#cause === "start";
    for (const node of this.nodes) {
      node.start();
      this.advance(this.nowMs + (isStart ? 1 : 300));
    }
    if (!isStart) {
      this.advance(this.nowMs + recoveryMs);
      this.#demandNormal("before");
      this.#overload();
    }
    this.#serve("recovering", recoveryMs, savesPerSecond);
    const { medianMs } = this.#demandNormal("after");
    const normalMs = this.phases.before?.medianMs ?? medianMs;
    hold(medianMs <= 2 * normalMs, "overload-ends", () => `${medianMs} ms, not ${normalMs} ms`);
    this.advance(this.nowMs + limits.confirmMsMax);
    const { excess } = this.#serve("idle", measuredMs, 0);
    hold(excess <= 1.1, "idle-is-quiet", () => `${excess.toFixed(2)} times the heartbeats`);
    for (const { life, label } of this.nodes) {
      const lost = this.#saved.find((id) => life?.replica.store.has(id) === false);
      hold(lost === undefined, "nothing-accepted-is-lost", () => `${label} lacks ${lost}`);
    }
  }

  #overload(): void {
    const { host, nodes, nowMs } = this;
    const third = nodes.slice(0, nodes.length / 3);
    if (this.#cause === "freeze") for (const { inbox } of third) inbox.pause(nowMs + causeMs);
    if (this.#cause === "zone") for (const node of third) node.crash();
    if (this.#cause === "neighbour" && host) host.share = 0.04;
    const isFlood = this.#cause === "requests";
    this.#serve("overloaded", causeMs, isFlood ? 6_000 / nodes.length : savesPerSecond);
    if (host) host.share = 1;
  }

  #demandNormal(name: string): Phase {
    const phase = this.#serve(name, measuredMs, savesPerSecond);
    const { excess, failed } = phase;
    const fact = () => `${name}: ${failed} failed, ${excess.toFixed(1)} times the datagrams`;
    hold(failed === 0 && excess <= 2, "overload-ends", fact);
    return phase;
  }

  #serve(name: string, forMs: number, perSecond: number): Phase {
    const [endMs, datagrams, usedMs] = [this.nowMs + forMs, this.#received(), this.#usedMs()];
    const times: number[] = [];
    let sent = 0;
    // The last second has no requests, so that each can have been answered.
    for (let atMs = this.nowMs; perSecond > 0 && atMs < endMs - 1_000; sent++) {
      this.at(atMs, () => this.#saveAndRead((ms) => times.push(ms)));
      atMs += exponential(this.#prng, 1_000 / perSecond);
    }
    this.advance(endMs);
    const nodes = this.nodes.filter(({ running }) => running).length;
    const needed = (nodes - 1) * ((nodes * forMs) / limits.heartbeatMs + 2 * sent);
    this.phases[name] = {
      excess: (this.#received() - datagrams) / needed,
      medianMs: times.sort((one, other) => one - other)[times.length >> 1] ?? 0,
      failed: sent - times.length,
      cores: (this.#usedMs() - usedMs) / forMs / nodes,
    };
    return this.phases[name];
  }

  #received(): number {
    return this.nodes.reduce((sum, { inbox }) => sum + inbox.arrived, 0);
  }

  #usedMs(): number {
    return this.host?.usedMs ?? 0;
  }

  #saveAndRead(done: (ms: number) => void): void {
    const serving = this.nodes.filter(({ running, paused }) => running && !paused);
    const [writer, reader] = [oneOf(this.#prng, serving), oneOf(this.#prng, serving)];
    const id = `session-${this.#requests++}`;
    const save: Request = new Request(this, writer, (reply) => {
      if (reply !== "done") return;
      // A node that dies takes the writes with it that it has not sent yet.
      if (writer.running) this.#saved.push(id);
      this.at(this.nowMs, () => this.#read(reader, id, () => done(this.nowMs - save.sentMs)));
    });
    save.plain(id, () => save.put(id, id), "create");
  }

  #read(node: SimNode, id: string, found: () => void): void {
    if (!node.running) return;
    const read: Request = new Request(this, node, () => {});
    read.plain(id, () => void (read.get(id) === id && found()));
  }
}
