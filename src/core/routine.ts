/** Recognizes the datagrams of routine operation, after which most of a tick can be skipped. */
import { type Datagram, Tag } from "../protocol/frames.ts";
import type { Peer } from "./membership/peer.ts";
import { roundsOf } from "./reconcile/rounds.ts";
import { streamOf } from "./stream/peer-stream.ts";

/** Whether the peer is a ready member, and no doubt about it or its stream is open. */
export function isSteady(peer: Peer | undefined): boolean {
  if (peer?.state !== "up" || peer.phase !== "ready" || peer.suspicion.suspected) return false;
  const { separation, lacksData, sync, skewMs } = streamOf(peer);
  if (separation?.isOpen) return false;
  return !lacksData && !sync.isAhead && skewMs === 0 && !peer.clock.isApart;
}

/** Call it when the datagram has been handled. A heartbeat is routine if the digests are equal. */
export function isRoutine({ frames }: Datagram, peer: Peer, nowMs: number): boolean {
  for (const { tag } of frames) {
    const isOfWrites =
      tag === Tag.delta || tag === Tag.fragment || tag === Tag.confirm || tag === Tag.receipt;
    if (isOfWrites || tag === Tag.report) continue;
    if (tag !== Tag.heartbeat || roundsOf(peer).equalMs !== nowMs) return false;
  }
  return isSteady(peer);
}
