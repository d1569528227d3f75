/** The messages between a sidecar and its bridge, which travel over a private IPC channel. */
import type { BackingReply, BackingRequest } from "../core/backing/backing-store.ts";
import type { EngineOptions } from "../redis-connector/connector.ts";
import type { ClusterKeys } from "./key-chain.ts";
import type { Loss } from "./marks.ts";

export interface BridgeSettings {
  readonly engine: EngineOptions;
  readonly cluster: string;
  readonly identity: Uint8Array;
  readonly keys: ClusterKeys;
  /** The boot id of the node, a space, and its name. */
  readonly writer: string;
  /** Content that no bridge has used for longer than this counts as old. */
  readonly idleMsMax: number;
}

/** Content that may lack logouts which no node remembers. It is not used before a `Verdict`. */
export interface OldContent {
  readonly storeId: number;
  /** The time since its last use, or Infinity if it has no marks and no time in `meta` (0.2.0). */
  readonly idleMs: number;
  /** Whether this bridge has seen newer content there. */
  readonly isRolledBack: boolean;
}

export interface Verdict {
  readonly kind: "verdict";
  /** The cluster time if the old content is to be ignored, or 0 if it is to be used. */
  readonly voidMs: number;
}

/** The settings are sent first, and again whenever the keys or the password change. */
export type ToBridge = BackingRequest | Verdict | ({ readonly kind: "settings" } & BridgeSettings);

/** The initial values are those of a bridge that has not reached the engine. */
export class BridgeStatus {
  readonly kind = "status";
  /** The random id stored in the engine, or 0 if the engine cannot be used. */
  readonly storeId: number = 0;
  /** Why the engine cannot be used, or else why the last request has failed. */
  readonly error: string | undefined;
  /** The primaries that do not answer, each with its share of the keys. */
  readonly shardsDown: readonly { name: string; error: string; share: number }[] = [];
  /** How often the engine has rolled back since this bridge started, and the latest such loss. */
  readonly losses: number = 0;
  readonly loss: Loss | undefined;
  readonly old: OldContent | undefined;
  /** Values stored before this time are ignored. With 0, none are. */
  readonly voidMs: number = 0;
  /** The `writer` of each bridge that uses the engine. */
  readonly writers: readonly string[] = [];
  /** The engine's `maxmemory-policy`, if that lets it drop sessions. */
  readonly evictsBy: string | undefined;
  readonly unreadable: Readonly<Record<"foreign" | "damaged", number>> = { foreign: 0, damaged: 0 };
  readonly residentBytes: number = 0;
}

export const noStatus = new BridgeStatus();

/** A request is about to read a large session that it has not announced; see `Backing.metLarge`. */
export interface MetLarge {
  readonly kind: "large";
  readonly ticket: number;
}

export type FromBridge = BridgeStatus | MetLarge | ({ readonly kind: "reply" } & BackingReply);
