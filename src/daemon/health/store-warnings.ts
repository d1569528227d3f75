import type { Configuration } from "../../configuration/configuration.ts";
import type { Replica } from "../../core/replica.ts";
import type { EvictedPattern } from "../../local/redis/key-facts.ts";
import { limits } from "../limits.ts";
import { Harm } from "./harm.ts";
import { describeLarge, largeSessionsIn } from "./large-sessions.ts";
import type { Warning } from "./warnings.ts";

/** Warns that the store is nearly full, as long as it has evicted no session. */
export function fullnessWarnings(
  { store }: Pick<Replica, "store">,
  { countMax }: Pick<Configuration["sessions"], "countMax">,
): Warning[] {
  const { size } = store.live;
  const { bytesMax } = store.memory;
  const share = Math.max(store.bytes / bytesMax, size / countMax);
  if (share < limits.nearlyFullShare || store.stubs.size > 0) return [];
  // A restore may exceed the limits for a moment, with sessions that have long expired.
  if (store.memory.enforcedBy === "restore") return [];
  const which = size / countMax === share ? "countMax" : "bytesMax";
  const text =
    `${size} sessions use ${Math.floor(share * 100)} % of the limit, and eviction starts at ` +
    `100 %: raise sessions.${which}, and the node's memory with it`;
  return [{ code: "sessions_nearly_full", text }];
}

/** Warns of records that the store had no room for, as long as it still lacks any of them. */
export function storeWarnings(
  { store, counters }: Pick<Replica, "store" | "counters">,
  reused: readonly EvictedPattern[] = [],
): Warning[] {
  const { size, bytes } = store.stubs;
  if (size === 0 || counters.store.evicted === 0) return [];
  const what = counters.store.evictedKeys > 0 ? "sessions or keys" : "sessions";
  const text =
    `${counters.store.evicted} ${what} were evicted here, and are lost unless a peer still holds them; ` +
    describeEvicted(counters.store, bytes, reused, describeFilling(store));
  return [{ code: "sessions_evicted", text }];
}

type Node = Pick<Replica, "store" | "counters" | "peers">;

/**
 * Marks `sessions_evicted` as harmful while returning users lose their sessions. One such user is
 * enough, since the loss is final. Locks do not count, as a crawler's rate limiters look like them.
 */
export class EvictionHarm {
  readonly #harm = new Harm();
  /** The evictions that are judged, and how many of them no peer made up for. */
  #judged = 0;
  #lost = 0;
  #seen = { evicted: 0, atMs: Number.NEGATIVE_INFINITY };

  look(node: Node, reused: readonly EvictedPattern[], nowMs: number): Warning[] {
    // Evictions are judged a moment later, when heartbeats have shown whether the peers evict too.
    if (nowMs >= this.#seen.atMs + limits.evictionJudgedMs) {
      if (!hasRoomyPeer(node)) this.#lost += Math.max(0, this.#seen.evicted - this.#judged);
      this.#judged = this.#seen.evicted;
      const probable = reused.reduce((sum, pattern) => sum + pattern.probable, 0);
      this.#seen = { evicted: node.counters.store.evictedUsers + probable, atMs: nowMs };
    }
    const isHarmful = this.#harm.lasts(this.#lost, nowMs);
    return storeWarnings(node, reused).map((warning) => ({ ...warning, isHarmful }));
  }
}

/** Whether a peer has evicted nothing, and so still holds what this node has evicted. */
function hasRoomyPeer({ peers }: Node): boolean {
  return peers.up().some(({ phase, stubs }) => phase !== "joining" && stubs === 0);
}

/** Returns "" unless large sessions take much of the store. */
function describeFilling(store: Replica["store"]): string {
  const large = largeSessionsIn(store);
  const share = large.reduce((sum, { charge }) => sum + charge, 0) / store.memory.bytesMax;
  if (share < limits.filledByLargeShare) return "";
  return `Large sessions have filled ${Math.floor(share * 100)} % of this node (${describeLarge(large)})`;
}

/** Warns while a logout whose tombstone was dropped would still be remembered otherwise. */
export function tombstoneWarnings({ store }: Pick<Replica, "store">, wallMs: number): Warning[] {
  const { logoutDroppedMs, logoutMissedUntilMs } = store.eviction;
  const keptMs = Math.max(0, wallMs - logoutDroppedMs);
  if (wallMs >= logoutMissedUntilMs) return [];
  const wantedMs = logoutMissedUntilMs - logoutDroppedMs;
  const minutes = (ms: number) => Math.floor(ms / 60_000);
  const text =
    `this node remembers logouts for only ${minutes(keptMs)} of ${minutes(wantedMs)} minutes, ` +
    "so it refuses older disks, and a longer partition may undo some: raise sessions.tombstonesMax, or the " +
    `node's memory if that is above its ${store.tombstoneCount} tombstones` +
    (store.records.tombstones.expiredSize > 0 ? ", or sessions.bytesMax for expired sessions" : "");
  return [{ code: "tombstones_dropped", text, isRemark: keptMs >= store.tombstoneRetentionMs }];
}

function describeEvicted(
  counters: Replica["counters"]["store"],
  stubBytes: number,
  reused: readonly EvictedPattern[],
  filling: string,
): string {
  const { evicted, evictedUsers: users, evictedLocks: locks, evictedKeys: keys } = counters;
  const visits = evicted - users - locks - keys;
  const counts =
    `of those evicted, ${users} were of returning users and ${visits} of a single visit` +
    (locks > 0 ? `, ${locks} were locks or other small keys set with NX or by a script` : "") +
    (keys > 0 ? `, ${keys} were keys of Redis that are not known as sessions` : "");
  if (filling !== "") {
    // The evicted sessions do not show how much memory is lacking, since one user can make many.
    const remedy =
      "keep less in the session, let the app delete the old session when it makes a new id, or raise sessions.bytesMax";
    const ofKeys = reused.length > 0 ? `. ${describeReused(reused)}` : "";
    return `${counts}. ${filling}: ${remedy}${ofKeys}`;
  }
  const remedy = `raise sessions.bytesMax by ${stubBytes}, or sessions.countMax`;
  if (reused.length > 0) {
    const other = users + locks > 0 ? "In any case," : "Or";
    return `${counts}. ${describeReused(reused)}. ${other} ${remedy}`;
  }
  if (users + locks > 0) return `${counts}: ${remedy}`;
  if (keys === 0) return `${counts}: if no crawler makes them, ${remedy}`;
  return `${counts}: this is harmless for a cache; list any tokens among them in sessions.evictLast, or ${remedy}`;
}

function describeReused(reused: readonly EvictedPattern[]): string {
  const list = reused
    .slice(0, limits.evictedPatternsShownMax)
    .map(({ pattern, count, probable }) => {
      const guess = probable > 0 ? `, ${probable} probably of sessions` : "";
      return `${pattern || "keys without a prefix"} (${count}${guess})`;
    });
  return (
    `Evicted keys that were in use: ${list.join(", ")}. If they are sessions or tokens, users ` +
    "were logged out: add their pattern to sessions.evictLast"
  );
}
