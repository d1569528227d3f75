/**
 * Shows that the simulator has teeth: each planted bug is put into a copy of the source, and
 * seeds are run on it until one breaks a rule, or the test that it names fails an assertion. A bug
 * that survives is a hole in the simulator. One that only crashes the run has shown nothing.
 *
 *     npm run sim:canary [-- --runs 1000] [--only text]
 *     npm run sim:canary -- --fit        only sees whether each still fits the code
 */
import { spawn } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { parseArgs } from "node:util";
import { inCheckout, ownCheckout } from "../support/checkout.ts";
import { type Finding, findingOfRun, findingOfTests } from "./mutants/finding.ts";
import { type PlantedBug, plantedBugs } from "./mutants/planted-bugs.ts";
import { plant } from "./mutants/planting.ts";

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

/** A copy of what the simulator needs, to be changed at will. */
function makeCopy(): string {
  const folder = mkdtempSync(join(tmpdir(), "sessioncast-canary-"));
  for (const part of ["src", "test", "package.json"]) {
    cpSync(inCheckout(part), join(folder, part), { recursive: true });
  }
  symlinkSync(inCheckout("node_modules"), join(folder, "node_modules"));
  return folder;
}

/** Runs a script until a line of its output has a finding. */
async function search(
  argv: readonly string[],
  findingOf: (line: string) => Finding | undefined,
): Promise<Finding> {
  // The test that a bug names may be a long one.
  const env = { ...process.env, TEST_LONG: "1" };
  const child = spawn(process.execPath, argv, { env, stdio: ["ignore", "pipe", "inherit"] });
  const exited = new Promise<number | null>((resolve) => child.once("close", resolve));
  for await (const line of createInterface(child.stdout)) {
    const finding = findingOf(line);
    if (finding === undefined) continue;
    child.kill("SIGKILL");
    return finding;
  }
  const code = await exited;
  return code === 0
    ? { verdict: "SURVIVED", text: "nothing has failed" }
    : { verdict: "CRASHED", text: `exit code ${code}` };
}

function simulate(folder: string, bug: PlantedBug, range: string[]): Promise<Finding> {
  const { test, named, seeds } = bug;
  const path = (name: string) => join(folder, "test", name);
  if (test !== undefined) {
    const only = named === undefined ? [] : [`--test-name-pattern=${named}`];
    return search(["--test-reporter=tap", ...only, path(`${test}.test.ts`)], findingOfTests);
  }
  const kind = seeds?.split(" ").map((flag) => `--${flag}`) ?? [];
  return search([path("simulation/main.ts"), ...range, "--json", ...kind], findingOfRun);
}

/** A seed has caught a bug only if it passes without it. */
async function confirmed(finding: Finding, bug: PlantedBug): Promise<Finding> {
  if (finding.seed === undefined) return finding;
  const control = await simulate(ownCheckout, bug, ["--seed", `${finding.seed}`]);
  if (control.verdict === "SURVIVED") return finding;
  return { verdict: "CRASHED", text: `without the bug, too: ${control.text}` };
}

async function isCaught(bug: PlantedBug, runs: string): Promise<boolean> {
  const folder = makeCopy();
  try {
    const path = join(folder, "src", bug.file);
    writeFileSync(path, plant(readFileSync(path, "utf8"), bug) as string);
    const finding = await simulate(folder, bug, ["--runs", runs]);
    const { verdict, text } = await confirmed(finding, bug);
    print(`${verdict.padEnd(8)}  ${bug.name}: ${bug.test ?? bug.seeds ?? "swarm"}, ${text}`);
    if (verdict !== "caught") print(`          ${bug.why}`);
    return verdict === "caught";
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

function fits(bug: PlantedBug): boolean {
  const path = join(ownCheckout, "src", bug.file);
  const isFit = existsSync(path) && plant(readFileSync(path, "utf8"), bug) !== undefined;
  if (!isFit) print(`UNFIT     ${bug.name}: not exactly one place in ${bug.file}`);
  const source = join(ownCheckout, "test", `${bug.test}.test.ts`);
  const hasTest = bug.test === undefined || existsSync(source);
  if (!hasTest) print(`UNFIT     ${bug.name}: there is no ${source}`);
  return isFit && hasTest;
}

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      runs: { type: "string", default: "1000" },
      only: { type: "string", default: "" },
      fit: { type: "boolean", default: false },
    },
  });
  const chosen = plantedBugs.filter(({ name }) => name.includes(values.only));
  const unfit = chosen.filter((bug) => !fits(bug)).length;
  if (unfit > 0 || values.fit || chosen.length === 0) {
    print(`${chosen.length} planted bugs, ${unfit === 0 ? "all fit" : `${unfit} do not fit`}`);
    return unfit === 0 && chosen.length > 0 ? 0 : 1;
  }
  let missed = 0;
  const waiting = chosen.values();
  const work = async () => {
    for (const bug of waiting) if (!(await isCaught(bug, values.runs))) missed += 1;
  };
  await Promise.all(Array.from({ length: availableParallelism() }, work));
  print(`${chosen.length} planted bugs, ${missed === 0 ? "all caught" : `${missed} not caught`}`);
  return missed === 0 ? 0 : 1;
}

process.exitCode = await main();
