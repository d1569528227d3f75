/** Handlers for `catch` that turn one kind of error into undefined, and rethrow all others. */
import { codeOf } from "../base/error-code.ts";
import { isUnavailable, type SessioncastErrorCode } from "./errors.ts";

function ignoring(...codes: SessioncastErrorCode[]): (error: unknown) => undefined {
  return (error) => {
    if (!codes.some((code) => code === codeOf(error))) throw error;
  };
}

export const ignoreConflict = ignoring("SESSIONCAST_CONFLICT");
export const ignoreTooLarge = ignoring("SESSIONCAST_TOO_LARGE");

export function ignoreOutage(error: unknown): undefined {
  if (!isUnavailable(error)) throw error;
}
