/**
 * Runs the tests:
 * `node test/run.ts [folder...] [--quick | --rest] [--shard 1/2] [--grep pattern] [--verbose]`.
 * Without a folder it runs the quick tests, and `all` names every layer. `--quick` takes only those
 * of the folders, and `--rest` leaves them out. `--shard` takes a part of the files.
 *
 * `node --test` does not fit: it takes no folder as an argument, and its time limit ends only the
 * current test of a hanging file. So each process is a `run()` of its own, with our own watchdog.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { availableParallelism, getPriority, tmpdir } from "node:os";
import { join } from "node:path";
import { run } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import {
  allLayers,
  hasTestsOf,
  type Job,
  jobsOf,
  layerOf,
  namePatternOf,
  type Share,
  scriptOf,
  shardOf,
  testFilesIn,
} from "./runner/plan.ts";
import { Report, type TestEvent } from "./runner/report.ts";
import "./support/processes/state-home.ts";

/**
 * A process that has reported nothing for this long hangs, however slow the machine is. Under `nice`,
 * it may get almost no CPU until the other steps of .ci/run have ended.
 */
const silenceMsMax = getPriority() > 0 ? 3_600_000 : 600_000;
/** A process that was told to stop may take this long, for instance because its child lives on. */
const stopMsMax = 5_000;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    grep: { type: "string" },
    quick: { type: "boolean" },
    rest: { type: "boolean" },
    shard: { type: "string", default: "1/1" },
    verbose: { type: "boolean" },
  },
});
const share: Share =
  positionals.length === 0 || values.quick ? "quick" : values.rest ? "rest" : "all";
const report = new Report(process.env.TEST_SKIPS);

/** Runs a script in a process of its own, and returns its events when it has ended or hangs. */
async function eventsOf(script: string, names: RegExp | undefined): Promise<TestEvent[]> {
  const watchdog = new AbortController();
  const ended = new AbortController();
  const stream = run({
    files: [script],
    execArgv: ["--import", import.meta.resolve("./runner/compile-cache.ts")],
    signal: watchdog.signal,
    ...(names === undefined ? {} : { testNamePatterns: [names] }),
  });
  const events: TestEvent[] = [];
  let heardMs = performance.now();
  stream.on("data", (event: TestEvent) => {
    heardMs = performance.now();
    events.push(event);
  });
  stream.once("end", () => ended.abort());
  // The end of the stream cuts both waits short.
  const wait = (ms: number) => sleep(ms, true, { signal: ended.signal }).catch(() => false);
  const silentMs = () => performance.now() - heardMs;
  while (silentMs() < silenceMsMax && (await wait(silenceMsMax - silentMs())));
  if (ended.signal.aborted) return events;
  const error = new Error(`the process has reported nothing for ${silenceMsMax} ms`);
  watchdog.abort(error);
  await wait(stopMsMax);
  // Node reports no failure if the tests that did finish have passed.
  return [...events, { type: "test:fail", data: { name: script, details: { error } } }];
}

async function runJobs(jobs: readonly Job[], concurrency: number, scratch: string): Promise<void> {
  const waiting = jobs.values();
  const work = async (): Promise<void> => {
    for (const job of waiting) {
      const script = scriptOf(job, scratch);
      const events = await eventsOf(script, namePatternOf(job, share, values.grep));
      const lines = report.add(job, script, events);
      if (values.verbose) process.stdout.write(lines);
    }
  };
  await Promise.all(Array.from({ length: concurrency }, work));
}

function chosenFiles(): string[] {
  const named = positionals.length === 0 ? ["all"] : positionals;
  const folders = named.flatMap((folder) => (folder === "all" ? allLayers : folder));
  return [...new Set(folders.flatMap(testFilesIn))].filter((file) => hasTestsOf(share, file));
}

async function main(): Promise<void> {
  if (share === "quick") process.env.PROPERTY_PERCENT ??= "5";
  const jobs = shardOf(jobsOf(chosenFiles()), values.shard);
  const clusters = jobs.filter(({ name }) => ["cluster", "load"].includes(layerOf(name)));
  const others = jobs.filter((job) => !clusters.includes(job));
  const scratch = mkdtempSync(join(tmpdir(), "sessioncast-tests-"));
  await runJobs(others, availableParallelism(), scratch);
  // Real clusters run last and by themselves, because other work would starve their nodes. They
  // wait for half of their time, so more of them than cores run at once.
  await runJobs(clusters, Math.ceil(1.5 * availableParallelism()), scratch);
  rmSync(scratch, { recursive: true });
  process.stdout.write(report.slowestFiles());
  // A pipe that the child of a test still holds must not keep this process alive.
  process.stdout.write(report.summary(), () => process.exit(report.isSuccess ? 0 : 1));
}

await main();
