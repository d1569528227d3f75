/**
 * Runs the compiled tests of some layers: `node dist/test/run.js [layer...] [--grep pattern]`.
 * Without a layer it runs those that answer soon, and with `all` every one; `all --rest` leaves out
 * what has just run without a layer.
 *
 * Not `node --test`: a folder as its argument works on Node 20 and fails on 22, a quoted glob the
 * other way round. And not one `run()` for all files: its time limit ends a file that hangs on Node
 * 20 and 22, but on 24 only the test in it. So each file is a run of its own, in a process of its
 * own, with a watchdog of ours; the events of all go, in order, through one reporter.
 */
import { existsSync, readdirSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { PassThrough, Readable } from "node:stream";
import { run } from "node:test";
import { spec } from "node:test/reporters";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { bundleSidecar } from "./support/processes/sidecar-bundle.ts";

const quickLayers = ["tidy", "unit", "property", "conformance"];
const slowLayers = ["fuzz", "simulation", "cluster", "load"];
const compiledFolder = dirname(fileURLToPath(import.meta.url));
const sourceFolder = join(compiledFolder, "..", "..", "test");
/** So many files run at a time on two cores. Those of real clusters wait for half of their time. */
const concurrency = { computing: 2, cluster: 3 };
/** What Node 20 calls a test that the pattern leaves out; later versions do not mention it. */
const leftOutByPattern = "test name does not match pattern";
/** A file that has reported nothing for so long makes no progress, however slow the machine is. */
const silenceMsMax = 600_000;
/** How long a file that was told to stop may take, for instance because a child of it lives on. */
const stopMsMax = 5_000;
/** The sums that each run reports at its end; those of single files would only be noise. */
const sum = /^(?:tests|suites|pass|fail|cancelled|skipped|todo|duration_ms) [\d.]+$/;

interface Tally {
  passed: number;
  failed: number;
  skipped: number;
}

/** The part of an event that matters here; it is the same in Node 20, 22 and 24. */
interface TestEvent {
  readonly type: string;
  readonly data: {
    readonly name?: string;
    readonly message?: string;
    readonly file?: string;
    readonly nesting?: number;
    readonly testNumber?: number;
    readonly details?: { readonly type?: string; duration_ms?: number; error?: Error };
    readonly skip?: string | boolean;
    readonly todo?: string | boolean;
  };
}

/** A compiled test whose source is gone is a leftover of an earlier build and does not count. */
function testFilesOf(layer: string): string[] {
  const folder = join(compiledFolder, layer);
  if (!existsSync(folder)) return [];
  return readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".test.js"))
    .filter((name) => existsSync(join(sourceFolder, layer, name.replace(/\.js$/, ".ts"))))
    .sort()
    .map((name) => join(folder, name));
}

function count(tally: Tally, { type, data }: TestEvent, file: string): void {
  const failed = type === "test:fail";
  if (!failed && type !== "test:pass") return;
  if (data.details?.type === "suite" || data.skip === leftOutByPattern) return;
  // Skipped without a reason is `true` or the empty string, depending on the version.
  const marks = [data.skip, data.todo];
  if (marks.some((mark) => mark !== undefined && mark !== false)) tally.skipped += 1;
  else if (failed) tally.failed += 1;
  // Node reports a file without tests as one passed test that bears the name of the file.
  else if (data.name !== file && data.name !== relative(process.cwd(), file)) tally.passed += 1;
}

/** For a file of which Node reports no failure, as the tests in it had passed. */
function overdue(file: string, error: Error): TestEvent {
  const details = { duration_ms: 0, error };
  const name = relative(process.cwd(), file);
  return { type: "test:fail", data: { name, file, nesting: 0, testNumber: 1, details } };
}

/** Ends when the file has ended, or has been told to and had its time; writes its events. */
async function runFile(file: string, grep: string | undefined, events: PassThrough): Promise<void> {
  const watchdog = new AbortController();
  const ended = new AbortController();
  const stream = run({
    files: [file],
    signal: watchdog.signal,
    ...(grep === undefined ? {} : { testNamePatterns: [new RegExp(grep)] }),
  });
  let failures = 0;
  let heardMs = performance.now();
  stream.on("data", (event: TestEvent) => {
    heardMs = performance.now();
    if (event.type === "test:fail") failures += 1;
    if (!events.writableEnded) events.write(event);
  });
  stream.once("end", () => ended.abort());
  // Both waits are cut short by the end of the stream.
  const wait = (ms: number) => sleep(ms, true, { signal: ended.signal }).catch(() => false);
  const silentMs = () => performance.now() - heardMs;
  while (silentMs() < silenceMsMax && (await wait(silenceMsMax - silentMs())));
  if (!ended.signal.aborted) {
    const error = new Error(`the file has reported nothing for ${silenceMsMax} ms`);
    watchdog.abort(error);
    await wait(stopMsMax);
    if (failures === 0) events.write(overdue(file, error));
  }
  events.end();
}

/** Runs some files at a time; yields the events of one after the other, as they come. */
async function* eventsOfFiles(files: readonly string[], atOnce: number, grep: string | undefined) {
  const queue = files.map((file) => ({ file, events: new PassThrough({ objectMode: true }) }));
  const waiting = queue.values();
  const work = async () => {
    for (const { file, events } of waiting) {
      await runFile(file, grep, events);
    }
  };
  const workers = Array.from({ length: atOnce }, work);
  for (const { file, events } of queue) {
    for await (const event of events as AsyncIterable<TestEvent>) yield { file, event };
  }
  await Promise.all(workers);
}

/** Real clusters run last and by themselves, because work beside them would starve their nodes. */
async function* eventsOf(layers: readonly string[], grep: string | undefined, tally: Tally) {
  const isCluster = (layer: string) => /^(?:cluster|load)/.test(layer);
  for (const kind of ["computing", "cluster"] as const) {
    const some = layers.filter((layer) => isCluster(layer) === (kind === "cluster"));
    const files = some.flatMap(testFilesOf);
    if (kind === "cluster" && files.length > 0) process.env.SIDECAR_BUNDLE = await bundleSidecar();
    for await (const { file, event } of eventsOfFiles(files, concurrency[kind], grep)) {
      count(tally, event, file);
      if (event.type === "test:diagnostic" && sum.test(event.data.message ?? "")) continue;
      // The reporter of later versions lists all failures at each of these; once will do.
      if (event.type === "test:summary") continue;
      yield event;
    }
  }
  yield { type: "test:summary", data: {} };
}

async function main(): Promise<void> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: { grep: { type: "string" }, rest: { type: "boolean", default: false } },
  });
  const all = values.rest ? slowLayers : [...quickLayers, ...slowLayers];
  const asked = positionals.flatMap((layer) => (layer === "all" ? all : layer));
  const layers = asked.length > 0 ? [...new Set(asked)] : quickLayers;
  const tally: Tally = { passed: 0, failed: 0, skipped: 0 };
  const events = Readable.from(eventsOf(layers, values.grep, tally));
  for await (const text of events.compose(new spec())) process.stdout.write(text);
  const { passed, failed, skipped } = tally;
  // A run in which nothing was tried has shown nothing, so it does not count as a success.
  const code = failed > 0 || passed === 0 ? 1 : 0;
  // What a file left behind (a pipe that a child of it still holds) must not keep us here.
  process.stdout.write(`${passed} passed, ${failed} failed, ${skipped} skipped\n`, () => {
    process.exit(code);
  });
}

await main();
