/** Handlers for `catch` that turn one kind of error into undefined, and rethrow all others. */
import { codeOf } from "../../base/error-code.ts";
import { isUnavailable } from "../../client/connect.ts";

export function ignoreConflict(error: unknown): undefined {
  if (codeOf(error) !== "SESSIONCAST_CONFLICT") throw error;
}

export function ignoreTooLarge(error: unknown): undefined {
  if (codeOf(error) !== "SESSIONCAST_TOO_LARGE") throw error;
}

export function ignoreOutage(error: unknown): undefined {
  if (!isUnavailable(error)) throw error;
}
