import { strict as assert } from "node:assert";
import { limits } from "../../support/limits.ts";
import { calmOptions, type NetworkOptions, type SimulationOptions } from "../options.ts";
import { Simulation } from "../simulation.ts";
import { type Reply, Request } from "../world/request.ts";
import type { SimNode } from "../world/sim-node.ts";
import { Trace } from "../world/trace.ts";

export interface Answer {
  readonly reply: Reply;
  readonly ms: number;
  /** What the command found. */
  readonly value: string | undefined;
}

/** Settled nodes without faults or clients, for scripts. The first node is the coordinator. */
export class CalmCluster extends Simulation {
  constructor(
    nodes: number,
    network: Partial<NetworkOptions> = {},
    nodesMin = 1,
    others: Partial<SimulationOptions> = {},
  ) {
    super({ ...calmOptions(nodes, network, nodesMin), ...others }, new Trace());
    for (const node of this.nodes) {
      node.start();
      this.pass(10);
    }
    this.pass(limits.introductionMs + limits.cautionMs);
  }

  node(index: number): SimNode {
    const node = this.nodes[index];
    assert(node !== undefined);
    return node;
  }

  pass(ms: number): void {
    this.advance(this.nowMs + ms);
  }

  /** Nothing passes between the two, in either direction. */
  cut(one: SimNode, other: SimNode): void {
    for (const link of this.#linksOf(one, other)) this.network.blocked.add(link);
  }

  mend(one: SimNode, other: SimNode): void {
    for (const link of this.#linksOf(one, other)) this.network.blocked.delete(link);
  }

  #linksOf({ index: one }: SimNode, { index: other }: SimNode): number[] {
    return [this.network.linkOf(one, other), this.network.linkOf(other, one)];
  }

  /** Lets time pass until the condition holds. */
  until(isDone: () => boolean): void {
    const endMs = this.nowMs + 20_000;
    while (!isDone() && this.nowMs < endMs) this.pass(0.05);
    assert(isDone(), "the condition comes true");
  }

  read(node: SimNode, id: string): Answer {
    return this.answerOf(this.send(node, id, "plain", (value) => value));
  }

  save(node: SimNode, id: string, value: string): Answer {
    return this.answerOf(this.send(node, id, "plain", () => value));
  }

  increment(node: SimNode, id: string): Answer {
    return this.answerOf(
      this.send(node, id, "conditional", (value) => `${Number(value ?? 0) + 1}`),
    );
  }

  /** Sends a command without waiting. The returned function gives its answer once there is one. */
  send(
    node: SimNode,
    id: string,
    kind: "plain" | "conditional",
    change: (value: string | undefined) => string | undefined,
  ): () => Answer | undefined {
    let answer: Answer | undefined;
    let value: string | undefined;
    const request: Request = new Request(this, node, (reply) => {
      answer = { reply, value, ms: this.nowMs - request.sentMs };
    });
    const command = () => {
      value = request.get(id);
      if (change(value) !== value) request.put(id, change(value));
    };
    if (kind === "plain") request.plain(id, command);
    else request.conditional([id], command);
    return () => answer;
  }

  answerOf(answer: () => Answer | undefined): Answer {
    this.until(() => answer() !== undefined);
    return answer() as Answer;
  }
}
