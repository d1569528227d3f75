/** Decides which test files run, in which order, and which of them share a process. */
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, sep } from "node:path";
import { pathToFileURL } from "node:url";
import { slowestFiles } from "./slowest-files.ts";

const testFolder = join(import.meta.dirname, "..");

const quickLayers = ["tidy", "unit", "conformance", "smoke"];
export const allLayers = [...quickLayers, "property", "fuzz", "simulation", "cluster", "load"];

/** A test that uses one of these would affect other files in its process, or be affected by them. */
const processState = [
  /\bprocess\.(?:on|once|env|chdir|umask|seteuid|memoryUsage|stdout|stderr)\b/,
  /\(process,|\b(?:warningsOf|catchThrown)\b/,
  /^(?:before|after)(?:Each)?\(/m,
];

/** More would save further starts, but leave the cores of a large machine without work. */
const filesPerProcessMax = 15;

/** `quick` is what `npm test` runs, and `rest` is what it leaves out. */
export type Share = "quick" | "rest" | "all";

/** The test files that run in one process. Names are relative to `test/`, without `.test.ts`. */
export interface Job {
  readonly name: string;
  readonly files: readonly string[];
}

export const layerOf = (name: string): string => name.split("/")[0] ?? "";

/** Returns whether `npm test` runs the file. */
function isQuick(file: string): boolean {
  return quickLayers.includes(layerOf(file)) && !file.endsWith(".slow");
}

function sourceOf(file: string): string {
  return readFileSync(join(testFolder, `${file}.test.ts`), "utf8");
}

function hasSlowTests(file: string): boolean {
  return sourceOf(file).includes("[slow]");
}

export function hasTestsOf(share: Share, file: string): boolean {
  if (share === "quick") return isQuick(file);
  return share === "all" || !isQuick(file) || hasSlowTests(file);
}

/** Returns the pattern for the names of the job's tests that run, or undefined if all do. */
export function namePatternOf({ files }: Job, share: Share, grep?: string): RegExp | undefined {
  const conditions = grep === undefined ? [] : [`(?=.*(?:${grep}))`];
  // Node runs every test whose parent matches, and calls the parent of a file's tests "<root>".
  if (share === "quick" && files.some(hasSlowTests)) conditions.push("(?!<root>$|$|.*\\[slow\\])");
  if (share === "rest" && files.every(isQuick)) conditions.push("(?=.*\\[slow\\])");
  return conditions.length === 0 ? undefined : new RegExp(`^${conditions.join("")}`);
}

/** The name of one test file may stand in place of a folder. */
export function testFilesIn(folder: string): string[] {
  if (existsSync(join(testFolder, `${folder}.test.ts`))) return [folder];
  if (!existsSync(join(testFolder, folder))) throw new Error(`there is no test/${folder}`);
  return readdirSync(join(testFolder, folder), { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".test.ts"))
    .map((name) => join(folder, name.slice(0, -".test.ts".length)).replaceAll(sep, "/"))
    .sort();
}

/** Returns the place of the job's slowest file in `slowestFiles`. Other jobs come after the list. */
function rankOf({ files }: Job): number {
  const rank = slowestFiles.findIndex((file) => files.includes(file));
  return rank === -1 ? slowestFiles.length : rank;
}

function mayShareProcess(file: string): boolean {
  const source = sourceOf(file);
  return isQuick(file) && !processState.some((pattern) => pattern.test(source));
}

/** Loading modules takes longer than most tests, so neighbouring quick files share a process. */
export function jobsOf(files: readonly string[]): Job[] {
  const shared = files.filter(mayShareProcess);
  const jobs = files
    .filter((file) => !shared.includes(file))
    .map((file) => ({ name: file, files: [file] }));
  for (const waiting of Map.groupBy(shared, layerOf).values()) {
    while (waiting.length > 0) {
      const taken = waiting.splice(0, filesPerProcessMax);
      const name = taken.length === 1 ? `${taken[0]}` : `${taken[0]} to ${taken.at(-1)}`;
      jobs.push({ name, files: taken });
    }
  }
  // The slowest jobs start first, and then those with most files, so that the cores finish together.
  return jobs.sort(
    (one, other) => rankOf(one) - rankOf(other) || other.files.length - one.files.length,
  );
}

/** Returns one shard, such as "1/2". The shards take jobs in turns, so each gets some slow ones. */
export function shardOf(jobs: readonly Job[], shard: string): Job[] {
  const [number = 0, count = 0] = /^(\d+)\/(\d+)$/.exec(shard)?.slice(1).map(Number) ?? [];
  if (number < 1 || number > count) throw new Error(`there is no shard ${shard}`);
  return jobs.filter((_, index) => index % count === number - 1);
}

/** Returns the script that runs the job. For several files, it writes one into `scratch`. */
export function scriptOf({ name, files }: Job, scratch: string): string {
  const paths = files.map((file) => join(testFolder, `${file}.test.ts`));
  if (paths.length === 1) return paths[0] as string;
  const script = join(scratch, `${name.replaceAll("/", "-")}.mjs`);
  const imports = paths.map((path) => `import ${JSON.stringify(pathToFileURL(path).href)};\n`);
  writeFileSync(script, imports.join(""));
  return script;
}
