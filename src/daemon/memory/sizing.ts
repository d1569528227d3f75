/**
 * Computes the memory advice for commands, warnings and the manual. It is a rounded inverse of
 * memory-budget.ts, with a margin for probes in the same container. A test compares the two.
 */
import { type Configuration, schema } from "../../configuration/configuration-schema.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { limits } from "../limits.ts";

const mebi = 1_048_576;

/** Both values are in bytes, rounded up to whole MiB. */
export interface Sizing {
  readonly bytesMax: number;
  /** The memory limit for the sidecar's container or service. */
  readonly memoryLimit: number;
}

/** Returns the settings that a node needs for the given size of sessions, or `bytesMax`. */
export function sizing(
  given: { readonly sessionBytes: number } | Pick<Configuration["sessions"], "bytesMax">,
  { stubsMax = schema["sessions.stubsMax"].default, hasBridge = false } = {},
): Sizing {
  const wanted = "bytesMax" in given ? given.bytesMax : given.sessionBytes / limits.advisedShare;
  const bytesMax = roundUp(Math.max(wanted, 2 * protocolLimits.sessionBytesMax));
  const small = limits.smallLimitFactor * bytesMax + limits.smallLimitBytes;
  const large = limits.largeLimitFactor * bytesMax + limits.largeLimitBytes;
  const moreStubs = Math.max(0, stubsMax - schema["sessions.stubsMax"].default);
  // A node with a backing store has no stubs.
  const more = hasBridge ? limits.bridgeBytes : moreStubs * limits.stubBytes;
  return { bytesMax, memoryLimit: roundUp(Math.min(small, large) + more) };
}

function roundUp(bytes: number): number {
  return Math.ceil(bytes / mebi) * mebi;
}
