import { OperatorError } from "../base/operator-error.ts";
import type { Client } from "../client/connect.ts";
import { type Severity, severityOf } from "../daemon/health/warning-codes.ts";
import { isSessioncastError, remedyOf } from "./remedies.ts";
import { type Fields, textsOf } from "./report-fields.ts";

/** What is wrong with a node, as the log, `stats`, `doctor`, metrics and the page all call it. */
export interface Problem {
  readonly code: string;
  readonly severity: Severity;
  /** The fact, the place and the remedy. */
  readonly text: string;
}

/** What could be learnt of a node. */
export interface Report {
  /** Undefined: it does not answer. */
  readonly stats: Fields | undefined;
  /** The worst first. */
  readonly problems: readonly Problem[];
}

export function problemOf({ code, text }: Pick<Problem, "code" | "text">): Problem {
  return { code, severity: severityOf(code), text };
}

/** Asks a sidecar how it is. That it does not answer is a problem, too, and not an error. */
export async function askReport(ask: () => ReturnType<Client["stats"]>): Promise<Report> {
  try {
    const stats: Fields = { ...(await ask()) };
    return { stats, problems: problemsIn(stats) };
  } catch (error) {
    return { stats: undefined, problems: [problemOfError(error)] };
  }
}

/** Sidecars of 0.1.0 name no codes. */
function problemsIn({ warnings, warningCodes }: Fields): Problem[] {
  const codes = textsOf(warningCodes);
  return textsOf(warnings).map((text, at) => problemOf({ code: codes[at] ?? "warning", text }));
}

/** Throws what is no error for an operator, but a bug. */
export function problemOfError(error: unknown): Problem {
  if (error instanceof OperatorError) return problemOf({ code: error.code, text: error.message });
  if (!isSessioncastError(error)) throw error;
  const remedy = remedyOf(error);
  const text = remedy === undefined ? error.message : `${error.message}. ${remedy}`;
  return problemOf({ code: error.code, text });
}
