/** Tells from the output of a run whether a judge has noticed a planted bug; see canary.ts. */
import type { Outcome } from "../run.ts";

export interface Finding {
  readonly verdict: "caught" | "SURVIVED" | "CRASHED";
  readonly text: string;
  /** The seed that has caught it. */
  readonly seed?: number;
}

/** Reads a line of `sim --json`. */
export function findingOfRun(line: string): Finding | undefined {
  const { options, failure } = JSON.parse(line) as Outcome;
  if (failure === undefined) return undefined;
  const { seed } = options;
  return failure.kind === "crash"
    ? { verdict: "CRASHED", text: `seed ${seed}: ${failure.detail.split("\n", 2).join()}` }
    : { verdict: "caught", text: `seed ${seed}: ${failure.rule}`, seed };
}

/** Reads a line of a test report in TAP. Errors of other kinds only make its process fail. */
export function findingOfTests(line: string): Finding | undefined {
  const isJudged = /^\s+(?:code: 'ERR_ASSERTION'|name: 'Violation')$/.test(line);
  return isJudged ? { verdict: "caught", text: "an assertion has failed" } : undefined;
}
