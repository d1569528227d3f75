import type { BootId } from "../protocol/frames.ts";
import type { MembershipOptions } from "./membership/membership.ts";
import type { StoreOptions } from "./store/store.ts";

export interface ReplicaOptions extends StoreOptions, MembershipOptions {
  readonly boot: BootId;
  readonly name: string;
  readonly idleMsDefault: number;
  readonly absoluteMsDefault: number;
  /** How long this node, told to stop, waits at most until another node has everything. */
  readonly handoverMs?: number;
  /** The highest rate of deltas and repairs, with each copy counted. */
  readonly rateBytesPerSecondMax?: number;
}
