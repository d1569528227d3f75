/** How the memory of the process is divided; part of `limits`. */
export const memoryLimits = {
  /** Memory for code, stacks, and the buffers that have their own bounds. */
  memoryOutsideHeapBytes: 117_440_512,
  /** The heap that a sidecar needs at most, whatever the number of its sessions is. */
  heapBytesMax: 536_870_912,
  /** What it needs beside the lists of copies that clients keep... */
  heapBytesMin: 134_217_728,
  /** ...and an entry of those lists. */
  trackedBytes: 120,
  /** In a container of up to this size, V8 keeps its young generation small... */
  smallContainerBytes: 268_435_456,
  /** ...and the heap of a busy sidecar stays below this, garbage included. */
  smallHeapBytes: 58_720_256,
  /** The store gets this much memory before stubs get a share. */
  storeBytesBeforeStubs: 58_720_256,
  /** The memory of a stub, with the larger table to which a growing one is copied. */
  stubBytes: 48,
  /** Lower bounds, however little memory there is. */
  stubsMaxMin: 65_536,
  trackedMaxMin: 16_384,
  storeBytesMin: 4_194_304,
  /** Packed records have references of 32 bits, and not more room. */
  storeBytesMax: 30_000_000_000,
} as const;
