import { traceOf } from "../base/error-trace.ts";
import { ErrorCode } from "../local/protocol/messages.ts";

/**
 * - `SESSIONCAST_INVALID`: an argument is invalid, or a value cannot be encoded or decoded.
 * - `SESSIONCAST_CONFLICT`: `create` or `rotate` found a live session, there is a later write than
 *   `ifStamp`, or `withLock` timed out waiting.
 * - `SESSIONCAST_TOO_LARGE`: the session or the request exceeds a limit.
 * - `SESSIONCAST_BEHIND`: the write named by `atLeast` did not arrive in time.
 * - `SESSIONCAST_FORBIDDEN`: this is the monitoring socket, which gives no access to sessions.
 * - `SESSIONCAST_KEYS`: the key file is unusable, and the sidecar keeps its previous keys.
 * - `SESSIONCAST_PROTOCOL`: client and sidecar are incompatible.
 * - `SESSIONCAST_UNAVAILABLE`: no sidecar answers, it cannot answer yet, or the connection was
 *   lost. A write may have taken effect.
 * - `SESSIONCAST_TIMEOUT`: no reply came in time. A write may have taken effect, or may still do
 *   so.
 * - `SESSIONCAST_NOT_DONE`: an atomic call, or a write that had waited for seconds, changed nothing.
 *   It is safe to retry.
 * - `SESSIONCAST_UNCERTAIN`: an atomic call may or may not have taken effect.
 * - `SESSIONCAST_CLOSED`: `close()` was called.
 */
export type SessioncastErrorCode = ErrorCode | "SESSIONCAST_TIMEOUT" | "SESSIONCAST_CLOSED";

const codesOfSidecar: readonly string[] = Object.values(ErrorCode);
/** An uncertain call is no outage, since a load balancer would repeat it after a 503. */
const outageCodes = [ErrorCode.unavailable, ErrorCode.notDone, "SESSIONCAST_TIMEOUT"];
/** The fields of the package http-errors. NestJS takes the status only if it finds all three. */
const httpError = { status: 503, statusCode: 503, expose: false };

/** The error that client methods reject with. Messages never contain session ids or values. */
export class SessioncastError extends Error {
  override name = "SessioncastError";
  readonly code: SessioncastErrorCode;
  /** 503 if another server may succeed. Web frameworks answer with one of these two fields. */
  declare readonly status?: number;
  declare readonly statusCode?: number;

  constructor(code: SessioncastErrorCode, message: string, options?: { cause?: unknown }) {
    super(message, options);
    this.code = code;
    if (outageCodes.includes(code) || code === "SESSIONCAST_CLOSED") Object.assign(this, httpError);
  }

  /** Bundlers make several copies of this class, and the copies may share one client. */
  static override [Symbol.hasInstance](value: unknown): value is SessioncastError {
    return value instanceof Error && value.name === "SessioncastError";
  }
}

/**
 * Returns true if the sidecar, or a service that it needs, did not answer. Respond with 503 then.
 */
export function isUnavailable(error: unknown): error is SessioncastError {
  return error instanceof SessioncastError && outageCodes.includes(error.code);
}

/** From a reply. A later sidecar may know codes that this client does not. */
export function errorOfReply(reply: { code: string; message: string }): SessioncastError {
  const known = codesOfSidecar.includes(reply.code);
  return new SessioncastError(
    known ? (reply.code as ErrorCode) : ErrorCode.protocol,
    reply.message,
  );
}

/** Of the cause it tells the kind and the place: its words may quote the value that was wrong. */
export function invalid(message: string, cause?: unknown): SessioncastError {
  const options = cause === undefined ? undefined : { cause: traceOf(cause) };
  return new SessioncastError(ErrorCode.invalid, message, options);
}

export function unavailable(message: string, cause?: unknown): SessioncastError {
  return new SessioncastError(ErrorCode.unavailable, message, { cause });
}

export function closedError(): SessioncastError {
  return new SessioncastError("SESSIONCAST_CLOSED", "the client was closed");
}

export function timedOut(timeoutMs: number): SessioncastError {
  const message = `the sidecar has not answered within ${timeoutMs} ms`;
  return new SessioncastError("SESSIONCAST_TIMEOUT", message);
}

export function malformedReply(): SessioncastError {
  return new SessioncastError(ErrorCode.protocol, "the sidecar sent a malformed reply");
}
