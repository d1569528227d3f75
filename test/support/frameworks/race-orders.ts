/** The orders in which the events of racing requests can happen. */
import type { Prng } from "../../../src/base/prng.ts";

export function shuffled(prng: Prng, events: readonly number[]): number[] {
  const left = [...events];
  return events.flatMap(() => left.splice(prng.below(left.length), 1));
}

export function* ordersOf(events: readonly number[]): Generator<number[]> {
  if (events.length === 0) yield [];
  for (const first of new Set(events)) {
    for (const rest of ordersOf(events.toSpliced(events.indexOf(first), 1))) yield [first, ...rest];
  }
}
