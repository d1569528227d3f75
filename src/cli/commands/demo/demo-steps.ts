import { isUp } from "../../../monitor/present-peers.ts";
import type { DemoCluster } from "./demo-cluster.ts";

export interface StepResult {
  readonly detail: string;
  /** This replaces the step's duration if only a part of the step is worth timing. */
  readonly tookMs?: number;
}

export interface DemoStep {
  readonly name: string;
  run(cluster: DemoCluster): Promise<StepResult>;
}

const sessionId = "demo-session";
const idleMs = 600_000;
const stopMs = 5_000;
const users = Array.from({ length: 100 }, (_, at) => `user-${at}`);
const sessionsWhileAway = 200;

/** Each step builds on the previous ones. Node a is the writer. */
export const demoSteps: readonly DemoStep[] = [
  { name: "start sidecars a, b and c", run: startAll },
  { name: `log in ${users.length} users on a`, run: logInOnFirst },
  { name: "write on a, read on c", run: readThroughLast },
  { name: "write on b and c at once", run: writeConcurrently },
  { name: "kill a with SIGKILL", run: killWriter },
  { name: "nobody is logged out", run: readFromSurvivors },
  { name: "go on without a", run: writeWithoutFirst },
  { name: "restart a", run: restartWriter },
  { name: "read on a what it has missed", run: readThroughRestarted },
  { name: "stop all with SIGTERM", run: stopAll },
];

async function startAll(cluster: DemoCluster): Promise<StepResult> {
  for (const node of cluster.nodes) node.start();
  await cluster.untilAll("not every node was ready with two peers", (all) =>
    all.every(({ state, peers }) => state === "ready" && peers.filter(isUp).length === 2),
  );
  return { detail: "each sees the other two" };
}

async function logInOnFirst({ nodes: [a] }: DemoCluster): Promise<StepResult> {
  const client = await a.client();
  const startedAtMs = performance.now();
  const options = { idleMs, ack: "all" } as const;
  await client.create(sessionId, { user: "ada", items: ["tea"], visits: 1 }, options);
  await Promise.all(users.map((user) => client.create(`demo-${user}`, { user }, options)));
  return { detail: "b and c have confirmed", tookMs: performance.now() - startedAtMs };
}

async function readThroughLast(cluster: DemoCluster): Promise<StepResult> {
  const [a, , c] = cluster.nodes;
  await cluster.untilAttribute(c, sessionId, "user", "ada");
  // The first read may have come long after its write, so a second write is timed.
  const writer = await a.client();
  const startedAtMs = performance.now();
  const { applied } = await writer.patch(sessionId, { set: { visits: 2 }, ack: "local" });
  expect(applied, "a has lost it");
  await cluster.untilAttribute(c, sessionId, "visits", 2);
  return { detail: "visits=2", tookMs: performance.now() - startedAtMs };
}

async function writeConcurrently(cluster: DemoCluster): Promise<StepResult> {
  const [a, b, c] = cluster.nodes;
  const [throughB, throughC] = [await b.client(), await c.client()];
  await cluster.untilAttribute(b, sessionId, "visits", 2);
  const startedAtMs = performance.now();
  const results = await Promise.all([
    throughB.patch(sessionId, { set: { colour: "blue" }, ack: "local" }),
    throughC.patch(sessionId, { set: { size: 42 }, ack: "local" }),
  ]);
  expect(
    results.every(({ applied }) => applied),
    "b or c had no such session to write to",
  );
  for (const node of [a, b, c]) {
    await cluster.untilAttribute(node, sessionId, "colour", "blue");
    await cluster.untilAttribute(node, sessionId, "size", 42);
  }
  const tookMs = performance.now() - startedAtMs;
  return { detail: "colour=blue and size=42 are on all three", tookMs };
}

async function killWriter({ nodes: [a] }: DemoCluster): Promise<StepResult> {
  const ending = await a.stop("SIGKILL", stopMs);
  expect(ending === "SIGKILL", `it ended with ${ending}`);
  return { detail: "its memory is gone" };
}

async function readFromSurvivors({ nodes: [, b, c] }: DemoCluster): Promise<StepResult> {
  const startedAtMs = performance.now();
  for (const node of [b, c]) {
    const { user, visits, colour, size } = await node.read(sessionId);
    const isWhole = user === "ada" && visits === 2 && colour === "blue" && size === 42;
    expect(isWhole, `node ${node.name} has lost part of a session`);
    const client = await node.client();
    const sessions = await Promise.all(users.map((each) => client.get(`demo-${each}`)));
    const kept = sessions.filter((session, at) => session?.attributes.user === users[at]).length;
    expect(kept === users.length, `node ${node.name} has only ${kept} users`);
  }
  const detail = `b and c each have all ${users.length} users`;
  return { detail, tookMs: performance.now() - startedAtMs };
}

async function writeWithoutFirst({ nodes: [, b, c] }: DemoCluster): Promise<StepResult> {
  const [throughB, throughC] = [await b.client(), await c.client()];
  const { applied: isStored } = await throughC.patch(sessionId, {
    set: { visits: 3 },
    ack: "local",
  });
  expect(isStored, "c has lost the session");
  const ids = Array.from({ length: sessionsWhileAway }, (_, at) => `demo-more-${at}`);
  await Promise.all(ids.map((id) => throughB.create(id, { from: "b" }, { idleMs, ack: "local" })));
  return { detail: `visits=3, and ${sessionsWhileAway} more sessions` };
}

async function restartWriter(cluster: DemoCluster): Promise<StepResult> {
  const [a] = cluster.nodes;
  a.start();
  const held = users.length + sessionsWhileAway + 1;
  await cluster.untilAll(`not every node was ready with ${held} sessions and one digest`, (all) =>
    all.every(
      ({ state, digest, sessions }) =>
        state === "ready" && digest === all[0]?.digest && sessions.count === held,
    ),
  );
  return { detail: `all three have the same ${held} sessions` };
}

async function readThroughRestarted({ nodes: [a] }: DemoCluster): Promise<StepResult> {
  const startedAtMs = performance.now();
  const { user, visits } = await a.read(sessionId);
  expect(user === "ada" && visits === 3, `it says user=${String(user)} visits=${String(visits)}`);
  return { detail: "user=ada visits=3", tookMs: performance.now() - startedAtMs };
}

async function stopAll(cluster: DemoCluster): Promise<StepResult> {
  const endings = await cluster.close();
  expect(
    endings.every((ending) => ending === 0),
    `exit codes ${endings.join(", ")}`,
  );
  return { detail: "all exited with 0" };
}

function expect(condition: boolean, otherwise: string): void {
  if (!condition) throw new Error(otherwise);
}
