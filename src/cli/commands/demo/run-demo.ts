import { OperatorError } from "../../../base/operator-error.ts";
import { formatDuration } from "../../output/format.ts";
import { outputClosed, print, printError } from "../../output/output.ts";
import { freePort } from "../../process/isolation.ts";
import { DemoCluster } from "./demo-cluster.ts";
import { type DemoStep, demoSteps } from "./demo-steps.ts";
import { canMulticast } from "./multicast-probe.ts";

const interruptSignals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;
const exitCodeOfInterrupt = 130;

/** Runs and prints each step. Throws an error that names the step if one fails. */
export async function runDemo(): Promise<void> {
  const abort = new AbortController();
  const onSignal = () => abort.abort(new Error("interrupted"));
  for (const signal of interruptSignals) process.on(signal, onSignal);
  outputClosed.addEventListener("abort", onSignal);
  const cluster = new DemoCluster(await choosePorts(), abort.signal);
  const onExit = () => cluster.removeNow();
  process.on("exit", onExit);
  try {
    await runSteps(cluster, abort.signal);
  } catch (error) {
    if (!abort.signal.aborted) throw error;
    if (outputClosed.aborted) return;
    printError("sessioncast: the demo was interrupted; its processes are stopped");
    process.exitCode = exitCodeOfInterrupt;
  } finally {
    await cluster.close();
    process.off("exit", onExit);
    for (const signal of interruptSignals) process.off(signal, onSignal);
  }
}

async function choosePorts(): Promise<number[]> {
  const count = (await canMulticast()) ? 1 : 3;
  const ports = new Set<number>();
  while (ports.size < count) ports.add(await freePort());
  return [...ports];
}

async function runSteps(cluster: DemoCluster, signal: AbortSignal): Promise<void> {
  const { ports } = cluster;
  const how =
    ports.length === 1
      ? `port ${ports[0]}, by multicast`
      : `ports ${ports.join(", ")}, by unicast, since multicast does not work here`;
  print(`cluster ${cluster.cluster} on loopback, UDP ${how}`);
  const startedAtMs = performance.now();
  for (const [index, step] of demoSteps.entries()) {
    signal.throwIfAborted();
    await runStep(step, index + 1, cluster, signal);
  }
  print(
    `all ${demoSteps.length} steps passed in ${formatDuration(performance.now() - startedAtMs)}`,
  );
}

const numberColumns = 2;
const durationColumns = 8;

async function runStep(
  step: DemoStep,
  number: number,
  cluster: DemoCluster,
  signal: AbortSignal,
): Promise<void> {
  const startedAtMs = performance.now();
  try {
    const { detail, tookMs } = await step.run(cluster);
    const took = formatDuration(tookMs ?? performance.now() - startedAtMs);
    const label = String(number).padStart(numberColumns);
    print(`${label}. ${took.padStart(durationColumns)}  ${step.name}: ${detail}`);
  } catch (error) {
    if (signal.aborted) throw error;
    for (const node of cluster.nodes) {
      if (node.stderrTail !== "") printError(`--- stderr of node ${node.name}\n${node.stderrTail}`);
    }
    throw new OperatorError(
      "E_DEMO_STEP",
      `step ${number} of the demo, "${step.name}", failed: ${(error as Error).message}`,
      "See what the sidecars wrote above",
      { cause: error },
    );
  }
}
