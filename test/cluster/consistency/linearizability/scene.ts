import type { TestContext } from "node:test";
import type { SidecarProcess } from "../../../support/processes/sidecar-process.ts";
import { StallWatch } from "../../../support/processes/stall-watch.ts";
import type { RedisSite } from "../../../support/redis/redis-site.ts";
import { eventually } from "../../../support/until.ts";
import { libraryCalls, redisCalls } from "./calls.ts";
import {
  assertHolds,
  isStarved,
  judgeConditional,
  judgeSessions,
  type Operation,
  withoutPorcupine,
} from "./history.ts";
import { Workload } from "./workload.ts";

const skip = withoutPorcupine();
const answersPerStep = 25;

/** The nodes of a test, their apps, and the watch over stalls. */
export interface Scene {
  readonly site: RedisSite;
  readonly stalls: StallWatch;
  /**
   * Resolves when the nodes have given further answers. Only those count that no stall can excuse,
   * so a slow machine takes longer and judges no less.
   */
  served(nodes: readonly SidecarProcess[]): Promise<void>;
}

/** As in a partition, a read may be stale, and the other nodes may or may not get a write. */
function outOfReach(operation: Operation): Operation[] {
  const { kind, reply } = operation;
  if (kind === "get") return [];
  return [{ ...operation, reply: reply && { ...reply, atMs: Number.POSITIVE_INFINITY } }];
}

/** Runs apps on all nodes during the faults, and judges what they were told. */
export async function judge(
  context: TestContext,
  site: RedisSite,
  socket: "Redis" | "the library",
  faults: (scene: Scene) => Promise<void>,
  isInReach: (operation: Operation) => boolean = () => true,
): Promise<void> {
  const stalls = new StallWatch(site);
  const load = new Workload();
  for (const [index, node] of site.nodes.entries()) {
    const path = site.socketOf(index);
    load.add(node.node, () => (socket === "Redis" ? redisCalls(path) : libraryCalls(node.socket)));
  }
  const isCalm = (answer: Operation) => !isStarved(answer, stalls.starved);
  const served = async (nodes: readonly SidecarProcess[]) => {
    load.recount();
    // Each answer has a time limit of its own, so that a slow machine is not taken for a hang.
    for (let count = 1; count <= answersPerStep; count++) {
      const haveAnswered = () => nodes.every(({ node }) => load.answersOf(node, isCalm) >= count);
      await eventually(haveAnswered, `${nodes.map(({ node }) => node)} give answer ${count}`);
    }
  };
  try {
    await faults({ site, stalls, served });
    await load.stop();
    await stalls.settle();
  } finally {
    for (const node of site.nodes) node.signal("SIGCONT");
    await load.stop().finally(() => stalls.close());
  }
  const { conditional } = load;
  const plain = load.plain.flatMap((each) => (isInReach(each) ? each : outOfReach(each)));
  await context.test("no read misses a write that was answered before it began", (inner) =>
    inner.diagnostic(assertHolds(plain, judgeSessions(plain, stalls.starved))),
  );
  await context.test("locks, counters, codes and claims are linearizable", { skip }, (inner) =>
    inner.diagnostic(assertHolds(conditional, judgeConditional(conditional, stalls.starved))),
  );
}
