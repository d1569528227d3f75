import type { Prng } from "../../../src/base/prng.ts";
import { ackOfAll } from "../../../src/core/consistency/write-barrier.ts";
import type { VirtualNode } from "../../support/virtual-cluster.ts";
import { hold } from "../judges/violation.ts";
import { oneOf } from "../world/chance.ts";

interface Visitor {
  readonly id: string;
  isIn: boolean;
  nextMs: number;
}

/** Only logouts wait for the peers, so a visitor's requests are this far apart. */
const thinkMs = 300;
/** Only the latest visitors come back, since their sessions are the ones at risk. */
const activeMax = 20;
const lifetime = { idleMs: undefined, absoluteMs: undefined };

/** Visitors who log in, come back on any pod, and log out. Each knows what it has to find. */
export class Visitors {
  readonly #prng: Prng;
  readonly #all: Visitor[] = [];
  readonly #waiting = new Map<Visitor, { pod: VirtualNode; outcome(): string | undefined }>();

  constructor(prng: Prng) {
    this.#prng = prng;
  }

  /** Whether a request waits for this pod's peers. */
  waitAt(pod: VirtualNode): boolean {
    return [...this.#waiting.values()].some((request) => request.pod === pod);
  }

  /** Ends the requests whose wait has ended, and sends one more to one of these pods. */
  step(pods: readonly VirtualNode[], nowMs: number): void {
    for (const [visitor, { pod, outcome }] of this.#waiting) {
      if (pod.running && outcome() === undefined) continue;
      const fact = () => `${pod.address} cannot tell of ${visitor.id}: ${outcome()}`;
      hold(pod.running && outcome() === "known", "no-request-fails", fact);
      this.#waiting.delete(visitor);
      this.#serve(visitor, pod, nowMs);
    }
    if (pods.length === 0) return;
    const pod = oneOf(this.#prng, pods);
    const isServing = pod.running && pod.replica.state === "ready";
    hold(isServing, "no-request-fails", () => `${pod.address} has left its app`);
    if (this.#all.length === 0 || this.#prng.chance(0.1)) this.#logIn(pod, nowMs);
    else this.#request(oneOf(this.#prng, this.#all.slice(-activeMax)), pod, nowMs);
  }

  checkAll(pods: readonly VirtualNode[], nowMs: number): void {
    for (const visitor of this.#all.filter(({ nextMs }) => nextMs <= nowMs)) {
      for (const pod of pods) check(visitor, pod, nowMs);
    }
  }

  #logIn(pod: VirtualNode, nowMs: number): void {
    const id = `visitor-${this.#all.length}`;
    pod.replica.sessions.create(
      id,
      [{ name: "cart", value: "x".repeat(2_000) }],
      lifetime,
      pod.now,
    );
    this.#all.push({ id, isIn: true, nextMs: nowMs + thinkMs });
    pod.wake();
  }

  #request(visitor: Visitor, pod: VirtualNode, nowMs: number): void {
    if (nowMs < visitor.nextMs || this.#waiting.has(visitor)) return;
    if (pod.replica.reads.check(visitor.id) === undefined) this.#serve(visitor, pod, nowMs);
    else this.#waiting.set(visitor, { pod, outcome: pod.resolve(visitor.id) });
  }

  #serve(visitor: Visitor, pod: VirtualNode, nowMs: number): void {
    check(visitor, pod, nowMs);
    visitor.nextMs = nowMs + thinkMs;
    if (!visitor.isIn || !this.#prng.chance(0.2)) return;
    pod.replica.sessions.destroy(visitor.id, pod.now);
    visitor.isIn = false;
    let outcome: string | undefined;
    pod.replica.barrier.wait(ackOfAll, pod.now.monotonicMs, () => {
      outcome = "known";
    });
    this.#waiting.set(visitor, { pod, outcome: () => outcome });
    pod.wake();
  }
}

function check({ id, isIn }: Visitor, pod: VirtualNode, nowMs: number): void {
  const isFound = pod.replica.sessions.get(id, pod.now) !== undefined;
  const rule = isIn ? "nobody-is-logged-out" : "no-logout-is-ignored";
  hold(isFound === isIn, rule, () => `${id} on ${pod.address} at ${nowMs} ms`);
}
