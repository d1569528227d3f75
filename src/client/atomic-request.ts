import { ErrorCode } from "../local/protocol/messages.ts";
import type { MsgpackReader } from "../local/protocol/msgpack-reader.ts";
import { limits } from "../protocol/limits.ts";
import type { Connection, Encode } from "./connection.ts";
import { SessioncastError, unavailable } from "./errors.ts";

/** The sidecar may wait for a lease, then for its peers' copies, and then for their confirmations. */
const extraMs = limits.leaseWaitMsMax + limits.readRepairMsMax + limits.leaseMs;

const unansweredCodes = [ErrorCode.unavailable, "SESSIONCAST_TIMEOUT", "SESSIONCAST_CLOSED"];

/**
 * Sends a request that the sidecar runs under a lease. Its caller must know whether it may be
 * repeated, so a failure before it is sent is NOT_DONE, and one without an answer is UNCERTAIN.
 */
export async function requestAtomically<T>(
  connection: Connection,
  encode: Encode,
  decode: (reader: MsgpackReader) => T,
): Promise<T> {
  try {
    while (!connection.isReady) await connection.ready();
  } catch (cause) {
    if (!(cause instanceof SessioncastError) || cause.code !== ErrorCode.unavailable) throw cause;
    throw new SessioncastError(ErrorCode.notDone, `nothing was done: ${cause.message}`, { cause });
  }
  try {
    return await connection.request(encode, decode, () => extraMs);
  } catch (cause) {
    if (!(cause instanceof SessioncastError) || !unansweredCodes.includes(cause.code)) throw cause;
    const message = `the call may or may not have been done: ${cause.message}`;
    throw new SessioncastError(ErrorCode.uncertain, message, { cause });
  }
}

/**
 * Sends an atomic request with the timeout and the errors of a plain write. A `create` without options
 * is mostly a login, which has to answer with 503 in an outage, so that another server gets the request.
 */
export async function requestLikePlain<T>(
  connection: Connection,
  encode: Encode,
  decode: (reader: MsgpackReader) => T,
): Promise<T> {
  try {
    return await connection.requestConfirmed(encode, decode);
  } catch (cause) {
    if (!(cause instanceof SessioncastError)) throw cause;
    const isOfLease = cause.code === ErrorCode.notDone || cause.code === ErrorCode.uncertain;
    throw isOfLease ? unavailable(cause.message, cause) : cause;
  }
}
