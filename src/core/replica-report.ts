import { stampWallMs } from "../session/stamp.ts";
import type { WriteBarrier } from "./consistency/write-barrier.ts";
import type { PeerTable } from "./membership/peer-table.ts";
import type { Messages } from "./messages/messages.ts";
import type { Fetcher } from "./reads/fetcher.ts";
import type { Donor } from "./reconcile/donor.ts";
import type { Puller } from "./reconcile/puller.ts";
import type { BaseMisses } from "./stream/base-misses.ts";
import type { OutgoingStream } from "./stream/outgoing-stream.ts";
import type { Pacer } from "./stream/pacer.ts";

/** How fast deltas are sent, for `stats`. */
export function pacingReport(
  { rate, rateMax, limitedMs }: Pacer,
  { queuedTime, dirtyRecords }: OutgoingStream,
  wallMs: number,
): Record<string, number> {
  const lagMs = queuedTime === undefined ? 0 : Math.max(0, wallMs - stampWallMs(queuedTime));
  return {
    rateBytesPerSecond: Math.round(rate),
    rateBytesPerSecondMax: rateMax,
    /** How long deltas have waited for the rate limit, in all. */
    limitedMs: Math.round(limitedMs),
    dirtyRecords,
    /** How long the oldest unsent change has waited. */
    lagMs: Math.round(lagMs),
  };
}

interface Buffering {
  readonly outgoing: OutgoingStream;
  readonly donor: Donor;
  readonly puller: Puller;
  readonly baseMisses: BaseMisses;
  readonly barrier: WriteBarrier;
  readonly fetcher: Fetcher;
  readonly messages: Messages;
}

/** The sizes of buffers, for `stats`: incomplete data of peers, and data of this node for peers. */
export function bufferReport(
  peers: PeerTable,
  { outgoing, donor, puller, baseMisses, barrier, fetcher, messages }: Buffering,
): Record<string, number> {
  let missingSequences = 0;
  let reassemblyBytes = 0;
  let reassemblyMessages = 0;
  for (const peer of peers.all()) {
    missingSequences += peer.incoming.missingCount;
    reassemblyBytes += peer.reassembly.bytes;
    reassemblyMessages += peer.reassembly.messages;
  }
  return {
    missingSequences,
    reassemblyBytes,
    reassemblyMessages,
    repairRingBytes: outgoing.ringBytes,
    repairRingDatagrams: outgoing.ringDatagrams,
    differenceBaseBytes: outgoing.packer.baseBytes,
    baseMisses: baseMisses.size,
    outgoingTransfers: donor.transferCount,
    incomingTransfers: puller.transferCount,
    chunksAhead: puller.chunksAhead,
    rangesWaiting: puller.rangesWaiting,
    confirmations: barrier.countingWaiters,
    fetches: fetcher.waiting,
    fetchWaiters: fetcher.waiters,
    absences: fetcher.absent,
    messageBytes: messages.backlogBytes,
  };
}
