/** The socket by which a datagram came: the group's or this node's own. */
export type Via = "multicast" | "unicast";

/**
 * Why a peer's multicast is missing. `never_any`: no multicast has ever arrived from any peer.
 * `stopped`: it used to arrive and has stopped for all peers. `not_this_peer`: only this peer's
 * does not arrive.
 */
export type PathFault = "never_any" | "stopped" | "not_this_peer";

/** The paths between this node and one peer, in both directions. */
export class Reachability {
  /** When its last datagram came, and its last one by unicast since it came up. */
  heardMs = Number.NEGATIVE_INFINITY;
  unicastMs = Number.NEGATIVE_INFINITY;
  /**
   * Whether this node has greeted it since then, and whether it seems to know this node. Both begin
   * anew when it greets again without having answered.
   */
  greeted = false;
  greetsBack = false;
  /** How often it has greeted since it last answered a greeting, or was silent for long. */
  greetings = 0;
  /** When its last multicast came, or when it came up if that was later. */
  silentSinceMs = Number.NEGATIVE_INFINITY;
  /** Since when its multicast has come without a gap; Infinity: it does not come. */
  multicastSinceMs = Number.POSITIVE_INFINITY;
  /** Why the peer's multicast does not arrive although it is up, or undefined if it does arrive. */
  fault: PathFault | undefined;
  /** When to ask it for copies again. */
  askDueMs = Number.POSITIVE_INFINITY;
  /** Until when it gets copies of all that goes to the group. */
  copiesUntilMs = Number.NEGATIVE_INFINITY;
  /** When to greet it next, and the pause before that; 0: there is no need. */
  greetDueMs = Number.POSITIVE_INFINITY;
  greetPauseMs = 0;
}
