import type { Address } from "../outbox.ts";

/** Where a member was last seen. */
export interface KnownMember {
  readonly name: string;
  readonly address: Address;
  /** The tag of its boot. Release 0.11.0 has kept none. */
  readonly tag?: number;
  /** The cluster time since which it has not been up. */
  readonly goneMs?: number | undefined;
  /** Whether the member may keep running if this node stops: it is up, or this node misses it. */
  readonly isLeftRunning: boolean;
}
