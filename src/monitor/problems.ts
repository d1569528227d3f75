import { OperatorError } from "../base/operator-error.ts";
import { type Severity, severityOf } from "../daemon/health/warning-codes.ts";
import type { Finding } from "../daemon/start-check.ts";
import type { Stats } from "../daemon/stats/stats.ts";
import { withoutAdvice } from "../local/socket/connect-failure.ts";
import { isSessioncastError, remedyOf } from "./remedies.ts";

/** A node's problem. Its code is the same in the log, `stats`, `doctor`, metrics and the page. */
export interface Problem {
  readonly code: string;
  readonly severity: Severity;
  /** Says what is wrong, where, and how to fix it. */
  readonly text: string;
}

export interface Report {
  /** Undefined if the sidecar does not answer. */
  readonly stats: Stats | undefined;
  /** Sorted by severity, the worst first. */
  readonly problems: readonly Problem[];
}

export function problemOf({ code, text, isRemark }: Finding): Problem {
  return { code, severity: isRemark ? "remark" : severityOf(code), text };
}

/** Fetches a sidecar's health. Reports an unreachable sidecar as a problem instead of throwing. */
export async function askReport(ask: () => Promise<Stats>): Promise<Report> {
  try {
    const stats = await ask();
    return { stats, problems: problemsIn(stats) };
  } catch (error) {
    return { stats: undefined, problems: [problemOfError(error)] };
  }
}

function problemsIn({ warnings, warningCodes, harmCodes }: Stats): Problem[] {
  return warnings.map((text, at) => {
    const problem = problemOf({ code: warningCodes[at] ?? "warning", text });
    const isHarmful = harmCodes.some((code) => code === problem.code);
    return isHarmful ? { ...problem, severity: "critical" } : problem;
  });
}

/** Returns what a node reports although it needs no action. */
export function remarksIn({ remarks, remarkCodes }: Stats): Problem[] {
  return remarks.map((text, at) => ({
    code: remarkCodes[at] ?? "warning",
    severity: "remark",
    text,
  }));
}

/** Converts an operator or client error to a problem. Rethrows any other, which is a bug. */
export function problemOfError(error: unknown): Problem {
  if (error instanceof OperatorError) return problemOf({ code: error.code, text: error.message });
  if (!isSessioncastError(error)) throw error;
  const remedy = remedyOf(error);
  const text = remedy === undefined ? error.message : `${withoutAdvice(error.message)}. ${remedy}`;
  return problemOf({ code: error.code, text });
}
