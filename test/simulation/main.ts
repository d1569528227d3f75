/**
 * Simulates whole clusters, one after the other, each from its seed:
 *
 *     npm run sim -- --seed 17 [--trace]       one run
 *     npm run sim -- --runs 1000 [--from 1]    seeds 1 to 1000
 *     npm run sim -- --runs 1000 --deploys     deploys with new addresses and late DNS
 *     npm run sim -- --runs 1000 --consistency apps that take the cluster for one store
 *     npm run sim -- --runs 1000 --backing     small nodes in front of a faulty backing store
 *     npm run sim -- --runs 1000 --races       plain writes race with conditional ones; also with --backing
 *     npm run sim -- --runs 100 --large        sessions of up to 8 MB, lost datagrams and restarts
 *     npm run sim -- --runs 1000 --slow any    one node is throttled, deaf, ..., or of the kind named
 *     npm run sim -- --runs 1000 --overload    nodes share too little CPU for a while
 *     npm run sim -- --runs 1000 --lifetimes   lifetimes change while a node is away for long
 *     npm run sim -- --runs 1000 --absences    nodes are paused, restart in a partition, or outlast the retention
 *     npm run sim -- --runs 1000 --one-fault   one crash, restart, stall or full disk on up to three nodes
 *     npm run sim -- --figures                 what their writes cost with 3, 8 and 40 nodes
 *
 * `--nodes K` overrides the number of nodes; `--disks` gives each node a disk, and `--wide` jumbo
 * frames; `--keep-going` runs on after a failure; `--json` prints one line a run. The exit code
 * names the first failure: 127 something was thrown, 128 no convergence, 129 a broken invariant.
 */

import { parseArgs } from "node:util";
import { summaryOf, type Tally, whyUnproven } from "./judges/tally.ts";
import { exitCodes } from "./judges/violation.ts";
import { drawOptions, impairments, type SimulationOptions, type Wishes } from "./options.ts";
import { failureOf, type Outcome, runSeed } from "./run.ts";
import { figures } from "./scenarios/figures.ts";
import { drawOverload, Overload, type OverloadOptions } from "./scenarios/latency/overload.ts";
import { type AbsenceOptions, Absences, drawAbsences } from "./workloads/absences.ts";
import { type DeployOptions, Deploys, drawDeploy } from "./workloads/deploys.ts";
import { drawLifetimes, type LifetimeOptions, Lifetimes } from "./workloads/lifetimes.ts";
import { drawOneFault, OneFault, type OneFaultOptions } from "./workloads/one-fault.ts";

function parse() {
  const { values } = parseArgs({
    options: {
      seed: { type: "string" },
      runs: { type: "string", default: "1" },
      from: { type: "string", default: "1" },
      nodes: { type: "string" },
      disks: { type: "boolean", default: false },
      wide: { type: "boolean", default: false },
      consistency: { type: "boolean", default: false },
      backing: { type: "boolean", default: false },
      races: { type: "boolean", default: false },
      large: { type: "boolean", default: false },
      slow: { type: "string" },
      deploys: { type: "boolean", default: false },
      overload: { type: "boolean", default: false },
      lifetimes: { type: "boolean", default: false },
      absences: { type: "boolean", default: false },
      "one-fault": { type: "boolean", default: false },
      figures: { type: "boolean", default: false },
      trace: { type: "boolean", default: false },
      json: { type: "boolean", default: false },
      "keep-going": { type: "boolean", default: false },
    },
  });
  return {
    first: whole(values.seed ?? values.from, "seed"),
    runs: values.seed === undefined ? whole(values.runs, "runs") : 1,
    nodes: values.nodes === undefined ? undefined : whole(values.nodes, "nodes"),
    disks: values.disks,
    wide: values.wide,
    consistency: values.consistency,
    backing: values.backing,
    races: values.races,
    large: values.large,
    slow: values.slow === undefined ? undefined : kindOf(values.slow),
    deploys: values.deploys,
    overload: values.overload,
    lifetimes: values.lifetimes,
    absences: values.absences,
    oneFault: values["one-fault"],
    figures: values.figures,
    single: values.seed !== undefined,
    trace: values.trace,
    json: values.json,
    keepGoing: values["keep-going"],
  };
}

function whole(text: string, name: string): number {
  const value = Number(text);
  if (!Number.isSafeInteger(value) || value < 1) throw new Error(`--${name}: not a number above 0`);
  return value;
}

function kindOf(text: string): Wishes["slow"] {
  const kind = (["any", ...impairments] as const).find((each) => each === text);
  if (kind === undefined) throw new Error(`--slow: neither any nor ${impairments.join(", ")}`);
  return kind;
}

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

function showOptions(options: SimulationOptions): string {
  return JSON.stringify(options, null, 2);
}

function status({ options, failure, hash, simulatedMs, datagrams, statistics }: Outcome): string {
  const result = failure === undefined ? "ok" : `${failure.rule}: ${failure.detail}`;
  const { operations, convergedMs } = statistics;
  return [
    `seed ${options.seed} ${options.profile}`,
    `${options.nodes} nodes`,
    `${(simulatedMs / 1_000).toFixed(1)} s`,
    `${operations} requests`,
    `${datagrams} datagrams`,
    `healed in ${(convergedMs / 1_000).toFixed(1)} s`,
    hash,
    result,
  ].join("  ");
}

type Parsed = ReturnType<typeof parse>;

/** Runs a kind that has options of its own. `run` returns what is worth showing of a run. */
async function runScripted<Options>(
  { first, runs, keepGoing }: Parsed,
  draw: (seed: number) => Options,
  run: (options: Options) => string | Promise<string>,
): Promise<number> {
  let code = 0;
  for (let seed = first; seed < first + runs && (code === 0 || keepGoing); seed++) {
    const options = draw(seed);
    try {
      print(`${JSON.stringify(options)}${await run(options)}  ok`);
    } catch (error) {
      const { kind, rule, detail } = failureOf(error);
      print(`${JSON.stringify(options)}  ${rule}: ${detail}`);
      code ||= exitCodes[kind];
    }
  }
  return code;
}

function runDeploy(options: DeployOptions): string {
  new Deploys(options).run();
  return "";
}

function runOverload(options: OverloadOptions): string {
  const overload = new Overload(options);
  overload.run();
  const phases = Object.entries(overload.phases).map(
    ([name, { excess, medianMs, failed, cores }]) =>
      `${name} ${excess.toFixed(1)}x, ${cores.toFixed(2)} cores, ${medianMs.toFixed()} ms, ${failed} failed`,
  );
  return `  ${phases.join("; ")}`;
}

async function runLifetimes(options: LifetimeOptions): Promise<string> {
  const lifetimes = new Lifetimes(options);
  await lifetimes.run();
  return `  ${JSON.stringify(lifetimes.model.judged)}`;
}

async function runAbsences(options: AbsenceOptions): Promise<string> {
  const absences = new Absences(options);
  await absences.run();
  return `  ${JSON.stringify(absences.model.judged)}`;
}

function runOneFault(options: OneFaultOptions): string {
  const oneFault = new OneFault(options);
  oneFault.run();
  return `  ${JSON.stringify(oneFault.judged)}`;
}

async function main(): Promise<number> {
  const wishes = parse();
  if (wishes.deploys) return await runScripted(wishes, drawDeploy, runDeploy);
  if (wishes.overload) {
    return await runScripted(wishes, (seed) => drawOverload(seed, wishes.nodes), runOverload);
  }
  if (wishes.lifetimes) {
    return await runScripted(wishes, (seed) => drawLifetimes(seed, wishes.nodes), runLifetimes);
  }
  if (wishes.absences) {
    return await runScripted(wishes, (seed) => drawAbsences(seed, wishes.nodes), runAbsences);
  }
  if (wishes.oneFault) {
    return await runScripted(wishes, (seed) => drawOneFault(seed, wishes.nodes), runOneFault);
  }
  if (wishes.figures) {
    for (const line of figures(wishes.nodes === undefined ? [3, 8, 40] : [wishes.nodes]))
      print(line);
    return 0;
  }
  let code = 0;
  let failed: Outcome | undefined;
  const tallies: Tally[] = [];
  for (let run = 0; run < wishes.runs; run++) {
    const seed = wishes.first + run;
    const write = wishes.trace ? (line: string) => process.stdout.write(line) : undefined;
    // Before the run, as one that hangs would never show them.
    if (wishes.single && !wishes.json) print(showOptions(drawOptions(seed, wishes)));
    const outcome = runSeed(seed, wishes, write);
    const { options, failure } = outcome;
    if (wishes.json) print(JSON.stringify(outcome));
    else {
      if (!wishes.single && failure !== undefined) print(showOptions(options));
      print(status(outcome));
    }
    if (failure === undefined) {
      tallies.push(outcome.statistics.judged);
      continue;
    }
    failed ??= outcome;
    code = code === 0 ? exitCodes[failure.kind] : code;
    if (!wishes.keepGoing) break;
  }
  if (!wishes.json) for (const line of summaryOf(tallies)) print(line);
  const unproven = code === 0 ? whyUnproven(tallies, wishes) : undefined;
  if (unproven !== undefined) {
    process.stderr.write(`FAILED: only ${unproven}\n`);
    return exitCodes.invariant;
  }
  if (wishes.json) return code;
  if (failed === undefined) print(`PASSED ${wishes.runs} from seed ${wishes.first}`);
  else print(`FAILED seed ${failed.options.seed}: ${failed.failure?.rule}`);
  return code;
}

process.exitCode = await main();
