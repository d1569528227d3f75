import { inquiryOf } from "./latency/inquiry.ts";
import { latencyOf } from "./latency/peer-latency.ts";
import type { PeerObserver } from "./membership/peer-table.ts";
import { isEnrolled } from "./peer-view.ts";
import { roundsOf } from "./reconcile/rounds.ts";

/** Connects membership to the state that the other parts keep for each peer. */
export const peerObserver: PeerObserver = {
  peerUp: (peer) => latencyOf(peer).resetRoundTrips(peer.clock.proofMs),
  peerRestarted(peer, former) {
    latencyOf(peer).penalty = latencyOf(former).penalty;
  },
  peerGone(peer) {
    roundsOf(peer).mismatchSinceMs = Number.POSITIVE_INFINITY;
  },
  peerWasSilent: (peer) => roundsOf(peer).markOutOfSync(),
  isEnrolled,
  patienceMs: (peer, nowMs) => inquiryOf(peer).patienceMs(nowMs),
};
