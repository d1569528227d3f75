/**
 * Computes the memory advice for commands, warnings and the manual. It is a rounded inverse of
 * memory-budget.ts, with a margin for probes in the same container. A test compares the two.
 */
import { type Configuration, schema } from "../../configuration/configuration-schema.ts";
import { roomyStoreBytes } from "../../core/commands/session-size.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { limits } from "../limits.ts";

const mebi = 1_048_576;

/** The size of all sessions, and that of the largest one if it is known. */
interface Sessions {
  readonly sessionBytes: number;
  readonly largestBytes?: number;
}

/**
 * Returns the settings that a node needs for the given size of sessions, or `bytesMax`. `memoryLimit`
 * is for the sidecar's container or service. Both values are in bytes, rounded up to whole MiB.
 */
export function sizing(
  given: Sessions | Pick<Configuration["sessions"], "bytesMax">,
  { stubsMax = schema["sessions.stubsMax"].default, hasBridge = false } = {},
) {
  const wanted = "bytesMax" in given ? given.bytesMax : bytesMaxFor(given);
  const bytesMax = roundUp(Math.max(wanted, 2 * protocolLimits.smallRecordBytesMax));
  const small = limits.smallLimitFactor * bytesMax + limits.smallLimitBytes;
  const large = limits.largeLimitFactor * bytesMax + limits.largeLimitBytes;
  const moreStubs = Math.max(0, stubsMax - schema["sessions.stubsMax"].default);
  // A node with a backing store has no stubs.
  const more = hasBridge ? limits.bridgeBytes : moreStubs * limits.stubBytes;
  return { bytesMax, memoryLimit: roundUp(Math.min(small, large) + more) };
}

function bytesMaxFor({ sessionBytes, largestBytes = 0 }: Sessions): number {
  // A large session is likely to grow, so it gets the highest limit.
  const isLarge = largestBytes > protocolLimits.smallRecordBytesMax;
  return Math.max(sessionBytes / limits.advisedShare, isLarge ? roomyStoreBytes(false) : 0);
}

function roundUp(bytes: number): number {
  return Math.ceil(bytes / mebi) * mebi;
}
