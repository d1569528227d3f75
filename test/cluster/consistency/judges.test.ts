/** A judge that cannot fail proves nothing: each meets wrong answers with and without an excuse. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { expectInReach, judgeRounds, refusedOr } from "../../support/processes/judged-rounds.ts";
import { type Span, starvedSpan } from "../../support/processes/stall-watch.ts";
import type { RedisReply } from "../../support/redis/redis-replies.ts";
import {
  assertHolds,
  judgeConditional,
  judgeSessions,
  type Operation,
  type Verdict,
  withoutPorcupine,
} from "./linearizability/history.ts";

test("a silence is excused only if it is a stall that the machine caused", () => {
  assert.deepEqual(starvedSpan({ fromMs: 0, toMs: 400 }, 300), { fromMs: 0, toMs: 1_400 });
  assert.equal(starvedSpan({ fromMs: 0, toMs: 400 }, 0), undefined);
  assert.equal(starvedSpan({ fromMs: 0, toMs: 400 }, 250), undefined);
  assert.equal(starvedSpan({ fromMs: 0, toMs: 149 }, 149), undefined);
});

/** Returns how many rounds it takes until three were right. Their last reply repeats. */
async function roundsOf(starved: Span[], ...replies: readonly RedisReply[]): Promise<number> {
  const stalls = { starved, settle: async () => {} };
  let rounds = 0;
  await judgeRounds({ diagnostic() {} }, 3, (round) => {
    rounds += 1;
    const ask = async () => replies[Math.min(round, replies.length - 1)] as RedisReply;
    return expectInReach(stalls, ask, "new", refusedOr("old"));
  });
  return rounds;
}

test("rounds excuse only a few wrong answers, of the allowed kind and near a stall", async () => {
  const always = [{ fromMs: 0, toMs: Number.POSITIVE_INFINITY }];
  assert.equal(await roundsOf([], "new"), 3);
  assert.equal(await roundsOf(always, "old", "-TRYAGAIN later", "new"), 22);
  await assert.rejects(roundsOf([], "old", "new"), { actual: "old" });
  await assert.rejects(roundsOf([{ fromMs: -2, toMs: -1 }], "old", "new"), { actual: "old" });
  await assert.rejects(roundsOf(always, "other", "new"), { actual: "other" });
  await assert.rejects(roundsOf(always, "old"), /11 rounds were wrong/);
});

type Step = readonly [kind: Operation["kind"], value: string, reply: string];

/** The steps begin at 0, 10, 20 and so on, and each takes one millisecond. */
function historyOf(key: string, ...steps: readonly Step[]): Operation[] {
  return steps.map(([kind, value, reply], index) => {
    const callMs = 10 * index;
    return { key, node: "a", kind, value, callMs, reply: { value: reply, atMs: callMs + 1 } };
  });
}

/** It covers the third step. */
const stall = [{ fromMs: 15, toMs: 25 }];

function faultsOf({ excused, broken }: Verdict): string[][] {
  return [excused.toSorted(), broken.toSorted()];
}

test("only a stale read is excused, and only during a stall", () => {
  const set = (value: string): Step => ["set", value, "true"];
  const get = (reply: string): Step => ["get", "", reply];
  const history = [
    historyOf("right", set("1"), set("2"), get("2"), get("2")),
    historyOf("stale", set("1"), set("2"), get("1"), get("2")),
    historyOf("early", set("1"), get(""), get("1")),
    historyOf("late", set("1"), set("2"), get("1"), get("1")),
    historyOf("invented", set("1"), set("2"), get("3")),
  ].flat();
  const verdict = judgeSessions(history, stall);
  assert.deepEqual(faultsOf(verdict), [["stale"], ["early", "invented", "late"]]);
  assert.equal(verdict.judged.length, 4);
});

test("only a missed write is excused, and only from a stall on", {
  skip: withoutPorcupine(),
}, () => {
  const counts = (...replies: string[]) => replies.map((reply): Step => ["increment", "", reply]);
  const take = (reply: string): Step => ["take", "", reply];
  const history = [
    historyOf("right", ...counts("1", "2", "3", "4")),
    historyOf("missed", ...counts("1", "2", "2", "3")),
    historyOf("early", ...counts("1", "1", "2")),
    historyOf("invented", ...counts("1", "2", "4")),
    historyOf("reset", ...counts("1"), ["reset", "10", "true"], ...counts("11")),
    historyOf("lost reset", ...counts("1"), ["reset", "10", "true"], ...counts("2")),
    historyOf("code twice", ["set", "7", "true"], take("7"), take("7")),
    historyOf("other code", ["set", "7", "true"], take("7"), take("8")),
    historyOf("lock twice", ["lock", "1", "true"], ["lock", "2", "true"]),
  ].flat();
  assert.deepEqual(faultsOf(judgeConditional(history, stall)), [
    ["code twice", "lost reset", "missed"],
    ["early", "invented", "lock twice", "other code"],
  ]);
});

test("a history fails if little is judged, or if much is excused or uncertain", () => {
  const reads = Array.from({ length: 15 }, (): Step => ["get", "", ""]);
  const history = Array.from({ length: 20 }, (_, key) => historyOf(`${key}`, ...reads)).flat();
  const verdict = judgeSessions(history, []);
  assertHolds(history, { ...verdict, excused: ["0", "1"] });
  assert.throws(() => assertHolds([], judgeSessions([], [])), /too few/);
  assert.throws(() => assertHolds(history, judgeSessions(history, stall)), /too few/);
  assert.throws(() => assertHolds(history, { ...verdict, broken: ["0"] }), /1 keys are wrong/);
  const excused = ["0", "1", "2"];
  assert.throws(() => assertHolds(history, { ...verdict, excused }), /too many excused/);
  const uncertain = history.slice(0, 31).map((each) => ({ ...each, reply: undefined }));
  assert.throws(() => assertHolds([...history, ...uncertain], verdict), /too many uncertain/);
});
