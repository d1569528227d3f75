import type { Now } from "../../base/now.ts";
import type { Peer } from "../../core/membership/peer.ts";
import { linkTo } from "../../core/peer-view.ts";
import { roundsOf } from "../../core/reconcile/rounds.ts";
import { isTooOld } from "../../protocol/features.ts";
import { limits } from "../limits.ts";
import { livenessOf } from "./peer-liveness.ts";
import type { WarningCode } from "./warning-codes.ts";
import type { Warning } from "./warnings.ts";

/** A possible problem with a peer, or with the path between it and this node. */
interface Trouble {
  readonly code: WarningCode;
  has(peer: Peer, now: Now): boolean;
  /** It follows the names and addresses of the affected peers. */
  readonly text: string;
}

const troubles: readonly Trouble[] = [
  {
    code: "peer_too_old",
    has: ({ state, features }) => state === "up" && features !== undefined && isTooOld(features),
    text:
      "runs a release that is too old to share a cluster with this one, so sessions and " +
      "logouts may be lost: upgrade it now, one release at a time",
  },
  {
    code: "peer_unreached",
    has: isUnreached,
    text:
      "its traffic arrives, but it does not receive this node's: let firewalls between the " +
      "two pass UDP in both directions, and to both addresses, not only to the group",
  },
  {
    code: "peer_vouched",
    has: (peer) => livenessOf(peer) === "vouched",
    text: "reachable by other nodes, but its traffic does not arrive here: check the network between the two",
  },
  {
    code: "peer_lags",
    has: (peer) => peer.state === "up" && linkTo(peer).lags,
    text: "loses many datagrams and is seconds behind: give it more CPU or receive buffer",
  },
  {
    code: "digests_differ",
    has: (peer, { monotonicMs }) =>
      peer.state === "up" &&
      peer.phase === "ready" &&
      roundsOf(peer).stalledPulls.isStalled(monotonicMs),
    text:
      "has different sessions than this node, and repair does not fix it: look in " +
      "stats of both for clocks that are apart (clockOffsetMs), transfers that fail " +
      "(transfersFailed) and a store at its limits; a restarted node loads all sessions again",
  },
  {
    code: "boot_shared",
    has: ({ hasTwin }) => hasTwin,
    text:
      "two processes send under one boot id, as a machine was copied while it ran: " +
      "stop both copies, then start them again",
  },
];

/** Makes one warning for each group of peers that have the same problem. */
export function peerWarnings(peers: Iterable<Peer>, now: Now): Warning[] {
  const all = [...peers];
  return troubles.flatMap((trouble) => {
    const concerned = all.filter((peer) => trouble.has(peer, now));
    if (concerned.length === 0) return [];
    const text = `${concerned.map(nameAndSource).join(", ")}: ${trouble.text}`;
    return [{ code: trouble.code, text, about: concerned.map(({ name }) => name) }];
  });
}

/**
 * Whether this node's datagrams fail to reach the peer: the peer sends heartbeats but no answers,
 * or keeps greeting this node. If its clock is far from ours, its datagrams may instead be a
 * replay of those of a process that has ended.
 */
function isUnreached(peer: Peer, now: Now): boolean {
  const { heartbeatMs, unansweredSinceMs, reachability, replaced, phase } = peer;
  const { monotonicMs } = now;
  const isHeard = monotonicMs < heartbeatMs + limits.unreachedGapMs;
  const isPresent = Math.abs(peer.clock.aheadMs(now) ?? 0) < limits.recordingMs;
  if (!isHeard || !isPresent || replaced || phase === "leaving") return false;
  const isUnanswered = monotonicMs >= unansweredSinceMs + limits.unansweredMs;
  // A peer that joins with sessions from disk sends ten greetings a second to get digests.
  return isUnanswered || (phase === "ready" && reachability.greetings >= limits.greetingsMax);
}

function nameAndSource({ name, source }: Peer): string {
  return `${name} (${source})`;
}
