import { connect } from "../../../src/client/connect.ts";
import { RedisSite } from "../../support/redis/redis-site.ts";
import { chosen, cpuMicrosOf, markdownTable, median } from "../measure.ts";
import {
  type Call,
  type Group,
  groupRows,
  newGroup,
  sessionRows,
  type Values,
} from "./calls-rows.ts";

export interface CallsOptions {
  readonly rows: readonly string[] | undefined;
  readonly rounds: number;
  readonly sliceMs: number;
  /** The sessions of the largest group, and those of other users in a full node. */
  readonly groupMax: number;
  readonly others: number;
}

/** The CPU time of one call. */
interface Cost {
  readonly appMicros: number;
  readonly sidecarsMicros: number;
}

interface CallsResult extends Cost {
  readonly row: string;
  readonly input: string;
}

const items = (count: number) =>
  Array.from({ length: count }, (_, index) => ({ sku: `item-${index}`, count: index }));
const attributes = (count: number) =>
  Object.fromEntries(items(count).map(({ sku }) => [sku, `the value of ${sku}`]));

const contents: Readonly<Record<string, Values>> = {
  "3 attributes": attributes(3),
  "24 attributes": attributes(24),
  "240 attributes": attributes(240),
  "a text of 10 kB": { text: "x".repeat(10_000) },
  "a text of 200 kB": { text: "x".repeat(200_000) },
  "50 objects": { cart: items(50) },
  "5 000 objects": { cart: items(5_000) },
};

/** So many users make the calls on single sessions at once. A lone call would mostly pay for waking processes. */
const users = 16;

/**
 * What each call of the Node client, the stores and the tokens costs in CPU time, on two sealed
 * sidecars. A cost must not grow faster than its input, nor with the sessions of others.
 */
export async function benchCalls(
  options: CallsOptions,
  print: (line: string) => void,
): Promise<CallsResult[]> {
  const { groupMax, others } = options;
  const names = chosen({ ...sessionRows, ...groupRows }, options.rows).map(([name]) => name);
  const site = await RedisSite.sealed(2);
  const client = await connect({ socket: site.nodes[0]?.socket, timeoutMs: 60_000 });
  // Each store listens to the client.
  client.setMaxListeners(0);
  const results: CallsResult[] = [];

  async function printTable<Row, Input>(
    rows: Readonly<Record<string, Row>>,
    inputs: Readonly<Record<string, Input>>,
    callsOf: (row: Row, input: Input) => Promise<readonly Call[]>,
  ): Promise<void> {
    print(markdownTable(["µs of app + sidecars", ...Object.keys(inputs)], []));
    for (const [name, row] of Object.entries(rows).filter(([each]) => names.includes(each))) {
      const cells = [name];
      for (const [input, given] of Object.entries(inputs)) {
        const cost = await costOf(await callsOf(row, given), site, options);
        results.push({ row: name, input, ...cost });
        cells.push(`${cost.appMicros} + ${cost.sidecarsMicros}`);
      }
      print(`| ${cells.join(" | ")} |`);
    }
  }

  async function printGroups(title: string, counts: readonly number[]): Promise<void> {
    const groups: Record<string, Group> = {};
    for (const count of counts) groups[`${count} ${title}`] = await newGroup(client, count);
    await printTable(groupRows, groups, async (row, group) => [() => row(group)]);
  }

  try {
    await printTable(sessionRows, contents, (row, values) =>
      Promise.all(Array.from({ length: users }, () => row(client, values))),
    );
    await printGroups("sessions", [10, groupMax / 10, groupMax]);
    await newGroup(client, others);
    await printGroups(`sessions beside ${others} others`, [10]);
    return results;
  } finally {
    await client.close();
    await site.close();
  }
}

/** Returns the medians of several rounds. One more round comes first, in which the code is compiled. */
async function costOf(
  calls: readonly Call[],
  site: RedisSite,
  { rounds, sliceMs }: CallsOptions,
): Promise<Cost> {
  const ofSidecars = () => site.nodes.reduce((sum, { pid }) => sum + cpuMicrosOf(pid), 0);
  const costs: Cost[] = [];
  let turn = 0;
  const repeat = async (call: Call, endMs: number) => {
    do await call(turn++);
    while (performance.now() < endMs);
  };
  while (costs.length <= rounds) {
    const [firstTurn, sidecarsBefore, appBefore] = [turn, ofSidecars(), process.cpuUsage()];
    await Promise.all(calls.map((call) => repeat(call, performance.now() + sliceMs)));
    const [{ user, system }, count] = [process.cpuUsage(appBefore), turn - firstTurn];
    costs.push({
      appMicros: (user + system) / count,
      sidecarsMicros: (ofSidecars() - sidecarsBefore) / count,
    });
  }
  const medianOf = (name: keyof Cost) =>
    Math.round(median(costs.slice(1).map((cost) => cost[name])));
  return { appMicros: medianOf("appMicros"), sidecarsMicros: medianOf("sidecarsMicros") };
}
