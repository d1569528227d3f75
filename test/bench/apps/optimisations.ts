/**
 * What each optimisation earns: the site of `pages` runs in turns with a copy of the program in which
 * that optimisation is switched off. One that gains less than a tenth is not worth its code.
 */
import { strict as assert } from "node:assert";
import { execFileSync } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { inBuild, ownCheckout } from "../../support/checkout.ts";
import { withoutLab } from "../../support/processes/network-lab.ts";
import { chosen, markdownTable, withSpread } from "../measure.ts";
import type { Logins } from "./pages-app.ts";
import { type Run, Site } from "./pages-sites.ts";

export interface OptimisationsOptions {
  readonly rows: readonly string[] | undefined;
  readonly pairs: number;
  readonly sliceMs: number;
}

interface Optimisation extends Logins {
  readonly savesEvery: number;
  /** Each edit has a file, a text in it, and its replacement. Sidecars are built from `src/`. */
  readonly edits: readonly (readonly [string, string, string])[];
}

const site = { library: "php", bytes: 2_048, sessions: 5_000, savesEvery: 1 };

const optimisations: Readonly<Record<string, Optimisation>> = {
  control: { ...site, edits: [] },
  differences: {
    ...site,
    edits: [["src/core/wiring.ts", "node.areDifferencesOfUse,", "() => false,"]],
  },
};

const costs: Readonly<Record<string, (run: Run) => number>> = {
  time: (run) => run.elapsedMs / run.pages,
  CPU: (run) => (run.serverMicros + run.appMicros) / run.pages,
  bytes: (run) => run.networkBytes / run.pages,
};

function buildWithout({ edits }: Optimisation, copy: string): void {
  for (const name of ["bin", "src", "dist/src", "dist/cjs", "package.json", "tsconfig.json"])
    cpSync(inBuild(name), join(copy, name), { recursive: true });
  symlinkSync(inBuild("node_modules"), join(copy, "node_modules"));
  for (const [file, text, replacement] of edits) {
    const parts = readFileSync(join(copy, file), "utf8").split(text);
    assert.equal(parts.length, 2, `"${text}" must occur once in ${file}`);
    writeFileSync(join(copy, file), parts.join(replacement));
  }
  execFileSync(process.execPath, [join(copy, "dist/src/build/programs.js")]);
}

/** Returns each cost without the optimisation, relative to that with it. */
async function measure(each: Optimisation, options: OptimisationsOptions): Promise<string[]> {
  const copy = mkdtempSync(join(tmpdir(), "sessioncast-without-"));
  const [on, off] = [new Site(), new Site()];
  const visits = { savesEvery: each.savesEvery, inFlight: 64, durationMs: options.sliceMs };
  try {
    buildWithout(each, copy);
    await on.withSidecars(ownCheckout, true);
    await off.withSidecars(copy, true);
    for (const side of [on, off]) {
      await side.logIn(each);
      await side.run({ ...visits, durationMs: 8 * options.sliceMs });
    }
    const pairs: [Run, Run][] = [];
    while (pairs.length < options.pairs) pairs.push([await on.run(visits), await off.run(visits)]);
    return Object.values(costs).map((costOf) => {
      const ratios = pairs.map(([withIt, without]) => costOf(without) / costOf(withIt));
      return withSpread(ratios, 2);
    });
  } finally {
    for (const side of [on, off]) await side.close();
    rmSync(copy, { recursive: true });
  }
}

export async function benchOptimisations(
  options: OptimisationsOptions,
  print: (line: string) => void,
): Promise<string[][]> {
  const missing = withoutLab();
  const rows: string[][] = [];
  for (const [name, each] of missing ? [] : chosen(optimisations, options.rows))
    rows.push([name, ...(await measure(each, options))]);
  print(missing ? `skipped: ${missing}` : markdownTable(["without", ...Object.keys(costs)], rows));
  return rows;
}
