import { getHeapSpaceStatistics, setFlagsFromString } from "node:v8";
import { limits } from "../limits.ts";

/**
 * Lets the heap grow by `heapHeadroomBytes` between two full collections.
 *
 * Node returns all that it encrypts or decrypts in new buffers, and V8 counts these against the
 * limit of its old generation until a minor collection frees them. That limit is a multiple of the
 * heap, which is small, since sessions lie outside. So V8 would collect all of it several times a
 * second, and a node with a directory would spend up to a third of its time on that.
 */
export function keepHeapHeadroom(): void {
  setGrowth();
  // V8 can only be given a factor, which has to follow the size of the heap.
  setInterval(setGrowth, limits.heapLookMs).unref();
}

function setGrowth(): void {
  const old = getHeapSpaceStatistics().filter(({ space_name }) => !space_name.startsWith("new_"));
  const oldBytes = old.reduce((bytes, space) => bytes + space.space_used_size, 0);
  setFlagsFromString(`--heap-growing-percent=${growingPercent(oldBytes)}`);
}

/**
 * Returns by how many percent the heap may grow. With 0, V8 chooses, which is enough for a large
 * heap.
 */
export function growingPercent(oldBytes: number): number {
  const { heapHeadroomBytes } = limits;
  return oldBytes > 2 * heapHeadroomBytes ? 0 : Math.round((100 * heapHeadroomBytes) / oldBytes);
}
