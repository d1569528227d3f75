/**
 * A slow command is a generator, and its connection runs one slice of it per turn of the event
 * loop. Peers and other clients are served in between, and backpressure applies as between
 * commands.
 */

import type { Slices } from "../call/client-state.ts";
import { type Call, isWrite } from "../call/command.ts";
import type { Snapshot } from "../collections/item-lookup.ts";
import type { Source } from "../collections/loans.ts";
import { limits } from "../limits.ts";

const referenceBytes = 8;

/**
 * Runs the first slice now. A transaction or script is atomic, and so runs all of them. `source` is
 * what the slices keep in memory.
 */
export function runSlices(call: Call, slices: Slices, source?: Source): void {
  const { client, indexes, isQueued, reply } = call;
  if (isQueued) {
    // Only a command that reads writes a long reply.
    while (!slices.next().done) if (reply.isOver && !isWrite(call.command)) return;
  } else if (!slices.next().done) {
    client.slices = slices;
    const disconnect = () => client.connection.drop("does not read");
    client.endLoan = source && indexes.loans.add(source, disconnect);
  }
}

/** Visits the items of a snapshot. A slice also ends when it has written much. */
export function* eachOf<T>({ reply }: Call, items: Snapshot<T>, visit: (item: T) => void): Slices {
  const heldBytes = Array.isArray(items) ? referenceBytes * items.length : 0;
  let [left, positionMax] = [
    limits.redisSliceItems as number,
    reply.position + limits.redisSliceBytes,
  ];
  for (const item of items) {
    if (left === 0 || reply.position >= positionMax || reply.isOver) {
      yield heldBytes;
      [left, positionMax] = [limits.redisSliceItems, reply.position + limits.redisSliceBytes];
    }
    visit(item);
    left -= 1;
  }
}

/** Writes the elements of a reply whose header was written. */
export function replyEach<T>(
  call: Call,
  items: Snapshot<T>,
  write: (item: T) => void,
  source?: Source,
): void {
  runSlices(call, eachOf(call, items, write), source);
}
