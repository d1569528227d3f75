import { codeOf } from "../../base/error-code.ts";
import { traceOf } from "../../base/error-trace.ts";
import { OperatorError } from "../../base/operator-error.ts";
import { printable } from "../../base/shown-text.ts";
import { withoutAdvice } from "../../local/socket/connect-failure.ts";
import { isSessioncastError, remedyOf } from "../../monitor/remedies.ts";
import { UsageError } from "../arguments/command.ts";
import { printError } from "./output.ts";

/**
 * Prints the error to stderr and returns the exit code. Only a bug gets a stack trace, and that omits
 * the message, which may quote a session. `command` is the name of the command that was typed.
 */
export function reportError(error: unknown, command?: string): number {
  if (error instanceof UsageError) {
    const remedy = `See sessioncast ${command === undefined ? "" : `${command} `}--help`;
    printError(`sessioncast: ${sentences(error.message, remedy)} (E_USAGE)`);
    return 2;
  }
  if (error instanceof OperatorError) {
    printError(`sessioncast: ${sentences(error.fact, error.remedy)} (${error.code})`);
    return 1;
  }
  if (isSessioncastError(error)) {
    const text = sentences(withoutAdvice(error.message), remedyOf(error));
    printError(`sessioncast: ${text} (${error.code})`);
    return 1;
  }
  printError(`sessioncast: this is a bug in sessioncast (E_UNEXPECTED)\n${traceOf(error)}`);
  return 1;
}

/** Node would print an uncaught error's message and properties, which may hold session data. */
export function reportCrashes(): void {
  process.on("uncaughtException", (error) => process.exit(reportError(error)));
}

/** Whether the sidecar is absent or busy, so that a later attempt may succeed. */
export function isTransient(error: unknown): error is Error {
  if (!isSessioncastError(error) || codeOf(error.cause) === "EACCES") return false;
  return error.code === "SESSIONCAST_UNAVAILABLE" || error.code === "SESSIONCAST_TIMEOUT";
}

function sentences(...parts: readonly (string | undefined)[]): string {
  const known = parts.filter((part) => part !== undefined);
  const text = known.map((part) => printable(part).replace(/\.$/, "")).join(". ");
  return text.replaceAll("?. ", "? ");
}
