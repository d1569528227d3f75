/** What a sidecar and its bridge send each other, over a socket that only the two have. */
import type { BackingReply, BackingRequest } from "../core/backing/backing-store.ts";
import type { EngineOptions } from "./engine.ts";
import type { ClusterKeys } from "./key-chain.ts";

export interface BridgeSettings {
  readonly engine: EngineOptions;
  readonly cluster: string;
  readonly identity: Uint8Array;
  readonly keys: ClusterKeys;
}

/** The first message has the settings, and another one comes when keys or password have changed. */
export type ToBridge = BackingRequest | ({ readonly kind: "settings" } & BridgeSettings);

export interface BridgeStatus {
  readonly kind: "status";
  /** The random number that the engine keeps, or 0 if it cannot be used. */
  readonly storeId: number;
  /** Why the engine cannot be used, or else why the last request has failed. */
  readonly error: string | undefined;
  /** The engine's `maxmemory-policy`, if that lets it drop sessions. */
  readonly evictsBy: string | undefined;
  readonly unreadable: Readonly<Record<"foreign" | "damaged", number>>;
  readonly residentBytes: number;
}

export type FromBridge = BridgeStatus | ({ readonly kind: "reply" } & BackingReply);
