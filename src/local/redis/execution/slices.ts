/**
 * A slow command is a generator, and its connection runs one slice of it per turn of the event
 * loop. Peers and other clients are served in between, and backpressure applies as between
 * commands.
 */

import { limits } from "../limits.ts";
import type { Slices } from "../server/client-state.ts";
import type { Call } from "./command.ts";

const referenceBytes = 8;

/** Runs the first slice now. A transaction or script is atomic, and so runs all of them. */
export function runSlices({ client, isQueued }: Call, slices: Slices): void {
  while (!slices.next().done) {
    if (isQueued) continue;
    client.slices = slices;
    return;
  }
}

/** Visits the items of a snapshot. A slice also ends when it has written much. */
export function* eachOf<T>({ reply }: Call, items: readonly T[], visit: (item: T) => void): Slices {
  for (let at = 0; ; yield referenceBytes * items.length) {
    const end = Math.min(items.length, at + limits.redisSliceItems);
    const positionMax = reply.position + limits.redisSliceBytes;
    while (at < end && reply.position < positionMax) visit(items[at++] as T);
    if (at === items.length) return;
  }
}

/** Writes the elements of a reply whose header was written. */
export function replyEach<T>(call: Call, items: readonly T[], write: (item: T) => void): void {
  runSlices(call, eachOf(call, items, write));
}
