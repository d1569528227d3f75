import { strict as assert } from "node:assert";
import { test } from "node:test";
import { framed } from "../../../../src/core/reconcile/block-assembler.ts";
import { leavesOf } from "../../../../src/core/store/digest/digest-trie.ts";
import { type Heartbeat, Tag, type Want } from "../../../../src/protocol/frames.ts";
import type { SessionDelta } from "../../../../src/session/record.ts";
import { stampTimeOf } from "../../../../src/session/stamp.ts";
import { limits } from "../../../support/limits.ts";
import {
  blockOf,
  created,
  LoneReplica,
  peerHeartbeat,
  startWallMs,
} from "../../../support/replica/lone-replica.ts";
import { onlyOf } from "../../../support/replica/recording-outbox.ts";

/** A node that joins, and peers whose answers the test writes. */
class Joining {
  readonly lone = new LoneReplica();
  /** Every range that a peer was asked for and gave, by peer. */
  readonly given = new Map<string, Want[]>();
  /** What a transfer brings, if anything. */
  give: SessionDelta | undefined;
  readonly #peers = new Map<string, Partial<Heartbeat>>();

  peer(digit: string, fields: Partial<Heartbeat>): void {
    this.#peers.set(digit, fields);
    this.#beat(digit, fields);
    this.lone.tick();
  }

  /** Lets time pass, with heartbeats of all peers, and answers each want as `answer` says. */
  pass(ms: number, answer: (digit: string, want: Want) => "give" | "refuse" | "silence"): void {
    for (const endMs = this.lone.nowMs + ms; this.lone.nowMs < endMs; this.lone.nowMs += 10) {
      for (const [digit, fields] of this.#peers) this.#beat(digit, fields);
      this.lone.tick();
      this.#answer(answer);
    }
  }

  gone(digit: string): void {
    this.#peers.delete(digit);
    this.#receive(digit, { tag: Tag.leave });
  }

  get reason(): string | undefined {
    const ready = this.lone.outbox.events.filter(({ event }) => event === "ready");
    return ready[0]?.event === "ready" ? ready[0].reason : undefined;
  }

  /** How often each leaf was given, over all peers, or by one. */
  leavesGiven(by?: string): Uint8Array {
    const times = new Uint8Array(65_536);
    for (const [digit, wants] of this.given) {
      if (by !== undefined && by !== digit) continue;
      for (const range of wants.flatMap(({ ranges }) => ranges)) {
        const { first, end } = leavesOf(range);
        for (let leaf = first; leaf < end; leaf++) times[leaf] = (times[leaf] ?? 0) + 1;
      }
    }
    return times;
  }

  #answer(answer: (digit: string, want: Want) => "give" | "refuse" | "silence"): void {
    for (const { to, frames } of this.lone.outbox.takeSent()) {
      const [frame] = frames;
      if (frame?.tag !== Tag.want || to === undefined) continue;
      const digit = to.slice(-1);
      const verdict = answer(digit, frame);
      const { transfer } = frame;
      if (verdict === "refuse") {
        this.#receive(digit, { tag: Tag.credit, transfer, next: 0, window: 0, missing: [] });
      } else if (verdict === "give") {
        this.given.set(digit, [...(this.given.get(digit) ?? []), frame]);
        const block = this.give && { kind: "records" as const, bytes: blockOf([this.give]) };
        const bytes = block === undefined ? new Uint8Array(0) : framed(block);
        this.#receive(digit, { tag: Tag.chunk, transfer, index: 0, last: true, bytes });
      }
    }
  }

  #beat(digit: string, fields: Partial<Heartbeat>): void {
    this.#receive(digit, peerHeartbeat({ name: `peer-${digit}`, ...fields }));
  }

  #receive(digit: string, frame: Parameters<LoneReplica["receive"]>[0]): void {
    const { lone } = this;
    lone.receiveFrom(digit.repeat(24), `peer:${digit}`, "unicast", frame);
  }
}

const records = 100_000;
const isOnce = (times: Uint8Array) => times.every((count) => count === 1);

test("three concurrent donors send each range exactly once", () => {
  const joining = new Joining();
  for (const digit of ["1", "2", "3", "4"]) joining.peer(digit, { count: records });
  assert.equal(joining.lone.outbox.framesOf(Tag.want).length, 3);
  joining.pass(1_000, () => "give");
  assert.equal(joining.reason, "in_sync");
  assert.equal(isOnce(joining.leavesGiven()), true);
});

test("only the ranges of a silent donor are requested again from another", () => {
  const joining = new Joining();
  for (const digit of ["1", "2"]) joining.peer(digit, { count: records });
  let wants = 0;
  joining.pass(5_000, (digit) => (digit === "2" && wants++ >= 3 ? "silence" : "give"));
  assert.equal(joining.reason, "in_sync");
  assert.equal(joining.given.get("2")?.length, 3);
  assert.equal(isOnce(joining.leavesGiven()), true);
});

test("the ranges of a donor that leaves are reassigned at once", () => {
  const joining = new Joining();
  for (const digit of ["1", "2"]) joining.peer(digit, { count: records });
  joining.pass(20, (digit) => (digit === "2" ? "silence" : "give"));
  joining.gone("2");
  joining.pass(1_000, () => "give");
  assert.equal(joining.reason, "in_sync");
  assert.equal(isOnce(joining.leavesGiven("1")), true);
});

test("a donor that comes up later is used too", () => {
  const joining = new Joining();
  joining.peer("1", { count: records });
  joining.pass(50, () => "give");
  joining.peer("2", { count: records });
  joining.pass(1_000, () => "give");
  assert.equal(joining.reason, "in_sync");
  assert((joining.given.get("2")?.length ?? 0) > 3);
  assert.equal(isOnce(joining.leavesGiven()), true);
});

test("a small state is sent in one transfer", () => {
  const joining = new Joining();
  for (const digit of ["1", "2"]) joining.peer(digit, { count: 50 });
  joining.pass(100, () => "give");
  assert.equal(onlyOf([...joining.given.values()].flat()).ranges.length, 256);
});

test("a peer with far fewer records is a donor only if the fuller one fails", () => {
  const joining = new Joining();
  joining.peer("1", { count: 800 });
  joining.peer("2", { count: 1_000 });
  joining.pass(100, () => "silence");
  joining.pass(3_000, (digit) => (digit === "2" ? "silence" : "give"));
  assert.equal(joining.reason, "in_sync");
  assert.deepEqual([...joining.given.keys()], ["1"]);
});

test("without a complete node, each joining node sends all of its records", () => {
  const joining = new Joining();
  for (const digit of ["1", "2"]) joining.peer(digit, { count: 9_000, phase: "joining" });
  joining.pass(limits.joinAloneMs, () => "give");
  assert.equal(joining.given.size, 0, "a complete one may still be heard of");
  joining.pass(1_000, () => "give");
  assert.equal(joining.reason, "together");
  for (const digit of ["1", "2"]) assert.equal(isOnce(joining.leavesGiven(digit)), true, digit);
});

test("ranges from a complete node that died are not requested from joining nodes", () => {
  const joining = new Joining();
  joining.peer("1", { count: records });
  joining.pass(30, () => "give");
  joining.gone("1");
  joining.peer("2", { count: 9_000, phase: "joining" });
  joining.pass(2_000, () => "give");
  assert.equal(joining.reason, "together");
  assert.equal(isOnce(joining.leavesGiven()), true);
});

test("ranges from a joining node are requested again from a complete one that comes up in time", () => {
  const joining = new Joining();
  joining.peer("1", { count: 9_000, phase: "joining" });
  let wants = 0;
  joining.pass(1_000, () => (wants++ < 1 ? "give" : "silence"));
  assert.equal(joining.given.get("1")?.length, 1);
  joining.peer("2", { count: records });
  joining.pass(3_000, (digit) => (digit === "2" ? "give" : "silence"));
  assert.equal(joining.reason, "in_sync");
  assert.equal(isOnce(joining.leavesGiven("2")), true);
});

test("a node starts alone if all its peers are empty, whether ready or joining", () => {
  const joining = new Joining();
  joining.peer("1", { count: 0 });
  joining.peer("2", { count: 0, phase: "joining" });
  joining.pass(limits.joinAloneMs + 20, () => "silence");
  assert.equal(joining.reason, "alone");
});

test("a node is not ready while no peer sends the existing state, and says why [slow]", () => {
  const joining = new Joining();
  joining.peer("1", { count: records });
  joining.pass(limits.joinStalledMs - 20, () => "silence");
  const { join } = joining.lone.replica;
  assert.deepEqual(join.stalledOn, []);
  joining.pass(5 * limits.joinStalledMs, () => "silence");
  assert.equal(joining.reason, undefined);
  assert.deepEqual(
    join.stalledOn.map(({ name }) => name),
    ["peer-1"],
  );
  joining.pass(20_000, () => "give");
  assert.equal(joining.reason, "in_sync");
  assert.deepEqual(join.stalledOn, []);
});

/** Heartbeats of a peer that cannot be reached: it never answers a ping. */
function unanswered(ms: number, fields: Partial<Heartbeat>): LoneReplica {
  const lone = new LoneReplica();
  const endMs = lone.nowMs + ms;
  for (; lone.nowMs < endMs; lone.nowMs += 10) {
    const wallMs = lone.now.wallMs;
    const heartbeat = peerHeartbeat({ wallMs, machineMs: wallMs, ...fields });
    lone.receiveUnproven(heartbeat);
    lone.tick();
  }
  return lone;
}

test("a node that hears sessions of a peer that it cannot reach is not ready", () => {
  const lone = unanswered(limits.joinStalledMs + 1_000, { count: 5 });
  assert.equal(lone.replica.phase, "joining");
  assert.equal(lone.replica.join.stalledOn.length, 1);
  assert.notEqual(lone.replica.reads.check("s"), undefined);
  lone.pass(limits.freshMs);
  assert.equal(lone.replica.phase, "ready", "nobody is heard any more");
});

test("replayed datagrams and empty nodes do not keep a node from becoming ready", () => {
  const before = { count: 5, wallMs: startWallMs - 60_000, machineMs: startWallMs - 60_000 };
  const early = unanswered(limits.downAfterMs - 100, before);
  assert.equal(early.replica.phase, "joining", "it may be a peer whose clock is behind");
  assert.equal(unanswered(limits.downAfterMs + 100, before).replica.phase, "ready");
  assert.equal(unanswered(1_000, { count: 0 }).replica.phase, "ready");
});

test("records refused for the donor's clock are requested again", () => {
  const joining = new Joining();
  joining.peer("1", { count: records });
  const ahead = stampTimeOf(startWallMs + 3_600_000);
  joining.give = created("s", ahead);
  joining.pass(3_000, () => "give");
  assert.equal(joining.reason, undefined);
  joining.give = undefined;
  joining.pass(10_000, () => "give");
  assert.equal(joining.reason, "in_sync");
});

test("a slow join does not give up while it makes progress [slow]", () => {
  const joining = new Joining();
  joining.peer("1", { count: 10_000_000 });
  let answeredMs = 0;
  // A few ranges every half a second is more than 30 s for all.
  for (const { lone } = joining; lone.nowMs < 200_000 && joining.reason === undefined;) {
    joining.pass(10, () => "silence");
    if (lone.nowMs - answeredMs < 500) continue;
    answeredMs = lone.nowMs;
    joining.pass(40, () => "give");
  }
  assert.equal(joining.reason, "in_sync");
  assert(joining.lone.nowMs > 30_000);
});

test("a node that was suspended while joining asks again before it starts alone", () => {
  const lone = new LoneReplica();
  lone.pass(limits.joinAloneMs - 10);
  lone.outbox.takeSent();
  lone.pause(60_000);
  assert.equal(lone.replica.phase, "joining");
  assert.equal(onlyOf(lone.outbox.framesOf(Tag.heartbeat)).hello, true);
  lone.pass(limits.joinAloneMs);
  assert.equal(lone.replica.phase, "ready");
});
