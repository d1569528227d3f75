import { freemem, totalmem } from "node:os";
import { getHeapStatistics } from "node:v8";
import { formatMebibytes } from "../../base/size.ts";
import type { Configuration } from "../../configuration/configuration.ts";
import type { StoreMemory } from "../../core/store/eviction/capacity.ts";
import { limits as storeLimits } from "../../core/store/limits.ts";
import { limits as nativeLimits } from "../../local/native/limits.ts";
import type { Warning } from "../health/warnings.ts";
import { limits } from "../limits.ts";
import { sizing } from "./sizing.ts";

/** The memory limits of this process. */
export interface ProcessMemory {
  /** V8's heap limit. V8 aborts the process when the heap is full. */
  readonly heapBytes: number;
  /** The memory of the container or machine. The system kills the process when that is full. */
  readonly totalBytes: number;
  /** The memory that is currently free on the machine, or all of it if that is unknown. */
  readonly freeBytes: number;
}

/** How the process's memory is divided among sessions and their bookkeeping. */
export type MemoryBudget = ReturnType<typeof memoryBudget>;

export function processMemory(platform: NodeJS.Platform = process.platform): ProcessMemory {
  const constrained = process.constrainedMemory() || Number.POSITIVE_INFINITY;
  const { heap_size_limit: heapBytes } = getHeapStatistics();
  const totalBytes = Math.min(constrained, totalmem());
  // Only Linux counts the caches that it would give up. macOS keeps almost no memory free.
  const freeBytes = platform === "linux" ? Math.min(totalBytes, freemem()) : totalBytes;
  return { heapBytes, totalBytes, freeBytes };
}

/** Limits a store to the available memory, and returns the budget with any warnings. */
export function boundMemory(
  store: StoreMemory,
  sessions: Configuration["sessions"],
  hasBridge = false,
): MemoryBudget & { readonly warnings: readonly Warning[] } {
  const memory = processMemory();
  const budget = hasBridge ? backedBudget(memory, sessions) : memoryBudget(memory, sessions);
  store.memoryMax = budget.storeBytes;
  return { ...budget, warnings: memoryWarnings(memory, budget, sessions, hasBridge) };
}

/**
 * The bridge to a backing store runs in the same container. Such a node has no stubs, and remembers
 * missing ids instead: some libraries look for one at each page, such as the user's revocation.
 */
export function backedBudget(
  memory: ProcessMemory,
  { bytesMax }: Pick<Configuration["sessions"], "bytesMax">,
): MemoryBudget {
  const left = { ...memory, totalBytes: memory.totalBytes - limits.bridgeBytes };
  return memoryBudget(left, { stubsMax: 0 }, bytesMax * limits.missesShare);
}

/** Only near-cache tracking, misses and indexes use the heap. Records and stubs are off-heap. */
export function memoryBudget(
  { heapBytes, totalBytes }: ProcessMemory,
  { stubsMax }: Pick<Configuration["sessions"], "stubsMax">,
  missesBytesWanted = 0,
) {
  const heap = Math.min(heapBytes, limits.heapBytesMax, heapBudget(totalBytes));
  const spare = (heap - limits.heapBytesMin) * (1 - limits.indexHeapShare);
  const missesBytes = Math.max(0, Math.min(missesBytesWanted, spare * limits.missesSpareShareMax));
  const tracked = Math.floor((spare - missesBytes) / limits.trackedBytes);
  const outside = totalBytes - heap - limits.memoryOutsideHeapBytes;
  // Sessions are worth more than stubs, so they get the first share of the memory.
  const shared = outside - limits.storeBytesBeforeStubs;
  const stubs = Math.max(limits.stubsMaxMin, Math.floor(shared / 3 / limits.stubBytes));
  const stubsKept = Math.min(stubsMax, stubs);
  const storeBytes = outside - stubsKept * limits.stubBytes;
  return {
    /** The bytes for sessions and tombstones together, as the store counts them. */
    storeBytes: Math.min(limits.storeBytesMax, Math.max(limits.storeBytesMin, storeBytes)),
    stubsMax: stubsKept,
    /** The most sessions that are tracked for the near caches of clients. */
    trackedMax: Math.min(nativeLimits.trackedMax, Math.max(limits.trackedMaxMin, tracked)),
    /** The most ids that are remembered as missing from a backing store. */
    missesMax: Math.floor(missesBytes / limits.missBytes),
    /** The bytes for the indexes of large Redis collections. */
    indexBytesMax: Math.floor(heap * limits.indexHeapShare),
    /** Whether the heap may keep more garbage than V8 would; see heap-headroom.ts. */
    hasHeadroom: heap >= limits.heapBytesMin,
  };
}

/**
 * Returns the heap's share of the memory. V8's limit is no guide in a small container: it is 259
 * MiB in one of 256 MiB. The heap stays far below that while few sessions are tracked, so it gets
 * what it needs there, plus half of any further memory.
 */
function heapBudget(totalBytes: number): number {
  return limits.smallHeapBytes + Math.max(0, totalBytes - limits.smallContainerBytes) / 2;
}

export function memoryWarnings(
  { totalBytes, freeBytes }: ProcessMemory,
  { storeBytes }: MemoryBudget,
  { bytesMax, stubsMax }: Pick<Configuration["sessions"], "bytesMax" | "stubsMax">,
  hasBridge = false,
): Warning[] {
  const wanted = `sessions.bytesMax is ${formatMebibytes(bytesMax)}, and`;
  // Returning users may displace tombstones, except for the share reserved for those.
  const share = 1 - storeLimits.tombstoneReserveShare;
  const roomBytes = storeBytes * share;
  if (roomBytes < bytesMax) {
    const { memoryLimit } = sizing({ bytesMax }, { stubsMax, hasBridge });
    const isPossible = bytesMax <= limits.storeBytesMax * share;
    const remedy = isPossible ? `Give it ${formatMebibytes(memoryLimit)}, or lower` : "Lower";
    const text =
      `${wanted} there is room for ${formatMebibytes(roomBytes)} in the ${formatMebibytes(totalBytes)} of memory ` +
      `that this process may have. ${remedy} sessions.bytesMax`;
    return [{ code: "memory_short", text }];
  }
  if (freeBytes >= bytesMax) return [];
  const text =
    `${wanted} only ${formatMebibytes(freeBytes)} of memory were free at the start: the system may end ` +
    "this process when it has that many sessions. Free some memory, or lower sessions.bytesMax";
  return [{ code: "memory_short", text }];
}
