import type { BootId, Frame } from "../protocol/frames.ts";

/** The address of a node's unicast socket: "host:port", with IPv6 "[host]:port". */
export type Address = string;

/**
 * The core's only output: the core requests an action, and the I/O layer around it performs it.
 * Frames must be encoded during the call, since their bytes may be in memory that is reused.
 */
export interface Outbox {
  /** Sends one datagram to the whole group, if there is one, and by unicast to each of `copies`. */
  multicast(frames: readonly Frame[], copies?: readonly Address[]): void;
  unicast(address: Address, frames: readonly Frame[]): void;
  notify(event: CoreEvent): void;
  /** Asks the sockets to leave the group and join it again, because no multicast arrives. */
  rejoin(): void;
  /** The largest datagram that this host can send without IP fragmentation. */
  readonly datagramBytesMax: number;
  /** The bytes waiting in the socket's send queue. */
  readonly sendQueueBytes: number;
}

/** An outbox for the group. `fanOut` is the number of datagrams that one `multicast` sends. */
export interface GroupOutbox extends Outbox {
  readonly fanOut: number;
  /** The size that reaches every peer that is up. */
  readonly datagramBytes: number;
}

/** Limits the datagrams that are sent again; see `RetryBudget`. */
export interface Budget {
  earn(datagrams?: number): void;
  spend(datagrams: number, nowMs: number): number;
  spendSpare(datagrams: number, nowMs: number): number;
}

export type ReadyReason = "in_sync" | "together" | "alone";

/** An event that an operator wants to read in the log. It never carries session ids. */
export type CoreEvent =
  | { readonly event: "ready"; readonly reason: ReadyReason; readonly sessions: number }
  | { readonly event: "peer_up" | "peer_down" | "peer_left"; readonly peer: PeerName }
  | { readonly event: "peer_restarted"; readonly peer: PeerName }
  /** The peer now sends from a new address, and is down until it is verified there. */
  | { readonly event: "peer_moved"; readonly peer: PeerName; readonly to: Address }
  | { readonly event: "peer_suspected" | "peer_heard_again"; readonly peer: PeerName }
  | { readonly event: "waiting_for_apps"; readonly leftMs: number }
  | { readonly event: "handing_over"; readonly sessions: number; readonly to: readonly string[] }
  | { readonly event: "sessions_left_behind"; readonly sessions: number }
  /** A stopping node has changes that these members lack. It still waits, or has given up. */
  | { readonly event: "holding_writes"; readonly for: readonly string[]; readonly leftMs: number }
  | { readonly event: "writes_left_behind"; readonly for: readonly string[] }
  | { readonly event: "time_followed"; readonly byMs: number; readonly records: number };

export interface PeerName {
  readonly name: string;
  readonly boot: BootId;
  readonly address: Address;
}
