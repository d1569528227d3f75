/** Judges promises of config/manual/guarantees.md that hold only while the nodes are in reach. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { inspect, isDeepStrictEqual } from "node:util";
import type { RedisReply } from "../redis/redis-replies.ts";
import { overlaps, type StallWatch } from "./stall-watch.ts";

/** For each excused round or key, at least so many have to be judged right. */
export const judgedPerExcused = 10;
/** A test in which more rounds are excused fails, so that it ends on any machine. */
const excusedMax = 10;

class Excused extends Error {}

/**
 * Asks, and demands the right answer. A wrong one is excused only if the manual allows it to nodes
 * that are out of reach, and the machine has starved a node just then. That ends the round.
 */
export async function expectInReach<T>(
  stalls: Pick<StallWatch, "settle" | "starved">,
  ask: () => Promise<T>,
  right: NoInfer<T>,
  isAllowedOutOfReach: (answer: T) => boolean,
): Promise<void> {
  const fromMs = performance.now();
  const answer = await ask();
  const asked = { fromMs, toMs: performance.now() };
  if (!isDeepStrictEqual(answer, right) && isAllowedOutOfReach(answer)) {
    await stalls.settle();
    if (stalls.starved.some((span) => overlaps(span, asked))) {
      throw new Excused(inspect(answer, { maxStringLength: 40 }));
    }
  }
  assert.deepEqual(answer, right);
}

/** Runs rounds until `count` of them were right, and the excused ones are few beside them. */
export async function judgeRounds(
  context: Pick<TestContext, "diagnostic">,
  count: number,
  run: (round: number) => Promise<void>,
): Promise<void> {
  let [judged, excused] = [0, 0];
  while (judged < Math.max(count, excused * judgedPerExcused)) {
    try {
      await run(judged + excused);
      judged += 1;
    } catch (error) {
      if (!(error instanceof Excused)) throw error;
      context.diagnostic(`excused, since the machine has starved a node: ${error.message}`);
      excused += 1;
      assert(excused <= excusedMax, `${excused} rounds were wrong beside a starved node`);
    }
  }
}

/** A node that cannot reach the peers that it has to ask does nothing, and says so. */
export function isRefusal(reply: RedisReply): boolean {
  return typeof reply === "string" && /^-(?:TRYAGAIN|LOADING) /.test(reply);
}

/** Accepts a refusal, and the replies of a node that has missed writes. */
export function refusedOr(...stale: readonly RedisReply[]): (reply: RedisReply) => boolean {
  return (reply) => isRefusal(reply) || stale.some((each) => isDeepStrictEqual(each, reply));
}
