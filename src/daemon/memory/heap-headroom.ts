import { getHeapSpaceStatistics, setFlagsFromString } from "node:v8";
import { limits } from "../limits.ts";

/**
 * Lets the heap grow by `heapHeadroomBytes` between two full collections.
 *
 * Node returns all encrypted and decrypted data in new buffers, which V8 counts against the limit
 * of its old generation until a minor collection frees them. That limit is a multiple of the heap's
 * size, which is small because sessions are stored off-heap. So V8 would run several full
 * collections a second, and a node that writes to disk would spend up to a third of its time on
 * them.
 */
export function keepHeapHeadroom(): void {
  setGrowth();
  // V8 accepts only a growth factor, so that must be adjusted as the heap's size changes.
  setInterval(setGrowth, limits.heapLookMs).unref();
}

function setGrowth(): void {
  const old = getHeapSpaceStatistics().filter(({ space_name }) => !space_name.startsWith("new_"));
  const oldBytes = old.reduce((bytes, space) => bytes + space.space_used_size, 0);
  setFlagsFromString(`--heap-growing-percent=${growingPercent(oldBytes)}`);
}

/** Returns the percentage by which the heap may grow. For a large heap it is 0: V8 chooses. */
export function growingPercent(oldBytes: number): number {
  const { heapHeadroomBytes } = limits;
  return oldBytes > 2 * heapHeadroomBytes ? 0 : Math.round((100 * heapHeadroomBytes) / oldBytes);
}
