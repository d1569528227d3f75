/**
 * Tests take fast-check from here, so that every run tries the same inputs. PROPERTY_SEED names
 * another seed. It has no SESSIONCAST_ prefix, because a sidecar refuses unknown variables with it.
 */
import assert from "node:assert/strict";
import * as fc from "fast-check";

const seed = Number(process.env.PROPERTY_SEED || 1);
assert(Number.isSafeInteger(seed), "PROPERTY_SEED must be a whole number");
fc.configureGlobal({ seed });

export { fc };

const percent = Number(process.env.PROPERTY_PERCENT || 100);
assert(percent > 0, "PROPERTY_PERCENT must be a positive number");

/** Returns the options for this many inputs. `npm test` lowers them with PROPERTY_PERCENT. */
export function tries(count: number): { numRuns: number } {
  return { numRuns: Math.ceil((count * percent) / 100) };
}
