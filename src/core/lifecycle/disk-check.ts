import type { Now } from "../../base/now.ts";
import type { Past } from "../../protocol/frames.ts";
import type { Evidence } from "../membership/evidence.ts";
import type { Uses } from "../membership/uses.ts";
import { noEnds, outdates } from "../store/expiry/horizon.ts";
import type { Store } from "../store/store.ts";
import { type Histories, hasTold, toldBy } from "../time/histories.ts";

interface Parts extends Uses<"peers"> {
  readonly store: Store;
  readonly evidence: Evidence;
  readonly histories: Histories;
}

interface Disk {
  /** When it was last written, and whether by a release that forgets all ends after the retention. */
  readonly wallMs: number;
  readonly isLegacy: boolean;
  readonly past: Past | undefined;
  decided(isOutdated: boolean): void;
}

/**
 * Holds a disk back until peers have told their `Horizon`, which shows whether it could undo a
 * logout. A disk that is younger than the retention waits only briefly, since restarts must be fast.
 */
export class DiskCheck {
  readonly #parts: Parts;
  #disk: Disk | undefined;
  /** Whether an old disk is held back until the search for members is over. */
  awaitsMembers = false;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Judges files at once, by what this node knows: an export, or files that turn up late. */
  isOutdated({ wallMs, isLegacy }: Pick<Disk, "wallMs" | "isLegacy">, ageMs: number): boolean {
    const { horizon, tombstoneRetentionMs: retentionMs } = this.#parts.store;
    return (isLegacy && ageMs > retentionMs) || outdates(horizon.times, wallMs, ageMs, retentionMs);
  }

  begin(disk: Disk, { wallMs }: Now): void {
    const { store, histories, evidence } = this.#parts;
    const isRecent = wallMs < disk.wallMs + store.tombstoneRetentionMs;
    const ends = disk.past?.storage?.ends ?? noEnds;
    if (disk.past !== undefined) histories.merge(disk.past, wallMs);
    if (disk.isLegacy) store.horizon.note("unaged", disk.wallMs);
    if (isRecent && !disk.isLegacy && evidence.membersToRecall().length === 0) disk.decided(false);
    // The history file may be newer than the last block, and two disks must not outdate each other.
    else this.#disk = { ...disk, wallMs: Math.max(disk.wallMs, ...Object.values(ends)) };
  }

  /** `hasListened`: running peers have had time to answer. */
  tick(hasListened: boolean, awaitsMembers: boolean, { wallMs }: Now): void {
    const [disk, { store, evidence, peers }] = [this.#disk, this.#parts];
    if (disk === undefined) return;
    const { horizon, tombstoneRetentionMs: retentionMs } = store;
    const up = [...peers.up()];
    const ready = up.filter((peer) => peer.phase === "ready" && hasTold(peer));
    const ageMs = Math.max(wallMs, ...ready.map(({ clock }) => clock.toldMs)) - disk.wallMs;
    this.awaitsMembers = ageMs >= retentionMs && awaitsMembers;
    if (this.awaitsMembers || (ready.length === 0 && !hasListened)) return;
    const known = [horizon.times, ...up.map((peer) => toldBy(peer).storage?.ends ?? noEnds)];
    // Missing members and a backing store cannot be asked. They may have gone on as this disk did.
    const isLeftBehind = up.length === 0 && Boolean(evidence.doubts()?.survivors.length);
    const [unaged, endless] = [disk.isLegacy ? wallMs : 0, horizon.times.endless && wallMs];
    if (isLeftBehind) known.push({ ...noEnds, unaged });
    if (store.isCache) known.push({ ...noEnds, unaged, endless });
    // A restart must not lose the sessions that all peers have evicted.
    const isNeeded = ageMs < retentionMs && up.every(({ stubs }) => stubs > 0);
    const isOutdated =
      !isNeeded && known.some((ends) => outdates(ends, disk.wallMs, ageMs, retentionMs));
    if (ageMs < retentionMs) horizon.note("unaged", unaged);
    this.#disk = undefined;
    disk.decided(isOutdated);
  }
}
