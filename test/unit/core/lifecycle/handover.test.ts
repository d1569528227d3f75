import { strict as assert } from "node:assert";
import { test } from "node:test";
import type { Heartbeat } from "../../../../src/protocol/frames.ts";
import { limits } from "../../../support/limits.ts";
import { created, LoneReplica, peerHeartbeat } from "../../../support/replica/lone-replica.ts";

const sessions = 100;

/** A node with sessions that is told to stop, and peers that say what the test has them say. */
class Stopping {
  readonly lone = new LoneReplica();
  readonly #peers = new Map<string, Partial<Heartbeat>>();

  constructor() {
    this.lone.settle();
    for (let number = 0; number < sessions; number++) {
      this.lone.receiveDeltas(number + 1, created(`s${number}`, this.lone.peerTime));
    }
    this.lone.receive(peerHeartbeat({ phase: "leaving" }));
    this.lone.pass(limits.successorMs + limits.downAfterMs);
  }

  /** Whether it has the same is up to `fields`. */
  peer(digit: string, fields: Partial<Heartbeat>): void {
    this.#peers.set(digit, fields);
    this.#beat();
  }

  get same(): Partial<Heartbeat> {
    return { count: sessions, digest: this.lone.replica.store.trie.root };
  }

  /** How long it takes until the node may leave; undefined: longer than `mostMs`. */
  waits(mostMs: number): number | undefined {
    const { lone } = this;
    lone.replica.handOver(lone.now);
    const startMs = lone.nowMs;
    for (; lone.nowMs <= startMs + mostMs; lone.nowMs += 100) {
      this.#beat();
      lone.tick();
      if (lone.replica.mayLeave) return lone.nowMs - startMs;
    }
    return undefined;
  }

  get leftBehind(): boolean {
    return this.lone.outbox.events.some(({ event }) => event === "sessions_left_behind");
  }

  #beat(): void {
    for (const [digit, fields] of this.#peers) {
      const { wallMs } = this.lone.now;
      const heartbeat = peerHeartbeat({ name: `peer-${digit}`, wallMs, ...fields });
      this.lone.receiveFrom(digit.repeat(24), `peer:${digit}`, "unicast", heartbeat);
    }
  }
}

test("a node may leave at once if a ready peer has all its records", () => {
  const stopping = new Stopping();
  stopping.peer("3", { count: 5, phase: "joining" });
  stopping.peer("4", stopping.same);
  assert.equal(stopping.waits(100), 0);
  assert.equal(stopping.leftBehind, false);
});

test("a peer with only stubs is no successor, and a peer that is taking over is awaited", () => {
  const stopping = new Stopping();
  stopping.peer("3", { ...stopping.same, count: 10, stubs: sessions - 10 });
  stopping.peer("4", { count: 20, phase: "joining" });
  assert.equal(stopping.waits(60_000), undefined);
  stopping.peer("4", stopping.same);
  assert.equal(stopping.waits(100), 0);
});

test("a leaving node does not wait for a full peer, and logs what is lost", () => {
  const stopping = new Stopping();
  stopping.peer("3", { ...stopping.same, count: 10, stubs: 5 });
  const waitedMs = stopping.waits(60_000) ?? 0;
  assert.equal(waitedMs, limits.successorStallsMs);
  assert.equal(stopping.leftBehind, true);
});

test("a node without peers may leave at once", () => {
  const stopping = new Stopping();
  assert.equal(stopping.waits(100), 0);
  assert.equal(stopping.leftBehind, true);
});
