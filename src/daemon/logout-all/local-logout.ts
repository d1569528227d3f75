import { setTimeout as delay, setImmediate as nextTurn } from "node:timers/promises";
import { cutoffName, cutoffNoteId } from "../../base/stored-names.ts";
import { limits as backingLimits } from "../../core/backing/limits.ts";
import type { ScanOutcome } from "../../core/backing/scans.ts";
import { ackOfAll } from "../../core/consistency/write-barrier.ts";
import { isLeftOut } from "../../core/peer-view.ts";
import { isVisible } from "../../core/store/expiry/lifetime.ts";
import { MsgpackWriter } from "../../local/protocol/msgpack-writer.ts";
import { isPageId, kindOf, type LogoutRules, treatments } from "../../local/redis/key-facts.ts";
import type { Driver } from "../../net/driver.ts";
import { isNote } from "../../session/record.ts";
import type { SessionDisk } from "../storage/session-disk.ts";
import { limits } from "./limits.ts";

/** Where a node ends records, in the order of a run. `store` is the backing store. */
export type Place = "memory" | "store" | "disk";

/** `failed`: the disk or the backing store has failed, or has records that cannot be read. */
export type WalkState = "due" | "walking" | "done" | "failed";

export interface Ended {
  sessions: number;
  otherKeys: number;
}

export interface LogoutParts {
  readonly driver: Driver;
  readonly rules: LogoutRules;
  readonly disk: Pick<SessionDisk, "renew" | "sync"> | undefined;
}

/**
 * One node's part in logging everybody out: it ends the records that began before a cutoff. The
 * tombstones are dated at the cutoff, so they spare a later life of the same id, on whichever node
 * that began.
 */
export class LocalLogout {
  /** A stamp time. */
  readonly cutoff: number;
  /** Whether this node has written after the cutoff without knowing it, perhaps a session's new id. */
  readonly isLate: boolean;
  readonly ended: Ended = { sessions: 0, otherKeys: 0 };
  readonly walks: Record<Place, WalkState> = { memory: "due", store: "due", disk: "due" };
  /** Grows while a walk advances, even if it finds nothing to end. */
  steps = 0;
  readonly #parts: LogoutParts;
  /** Resolves when the peers have the last batch. */
  #confirmed: Promise<unknown> | undefined;
  #batchSize: number = limits.logoutAllBatchMin;

  /** The node's clock waits before the cutoff until `begin` is called. */
  constructor(cutoff: number, parts: LogoutParts) {
    this.cutoff = cutoff;
    this.isLate = !parts.driver.replica.writer.expectCutoff(cutoff);
    this.#parts = parts;
    if (parts.disk === undefined) this.walks.disk = "done";
  }

  /** Passes the cutoff. Returns false if this node has another time. */
  begin(): boolean {
    const { driver } = this.#parts;
    const [{ sessions }, now] = [driver.replica, driver.now()];
    if (!driver.replica.writer.adoptCutoff(this.cutoff, now)) return false;
    // The logins of the stores for Node read the note, so that a running request takes no login along to a new id.
    const writer = new MsgpackWriter(16);
    writer.float(this.cutoff);
    const attributes = [{ name: cutoffName, value: writer.written().toString("latin1") }];
    sessions.set(cutoffNoteId, attributes, { idleMs: limits.logoutAllNoteMs, absoluteMs: 0 }, now);
    driver.wakeForWrites();
    return true;
  }

  /** Ends the record if memory has it and it is due. Returns whether it was ended. */
  end(id: string): boolean {
    const { driver, rules } = this.#parts;
    const { store, sessions } = driver.replica;
    const record = store.peek(id);
    if (!record?.life.alive || record.life.stamp.time >= this.cutoff) return false;
    // The pages of a large key are collected once the key has ended.
    if (isNote(id) || isPageId(id)) return false;
    const { atLogoutAll, isSession, tombstone } = treatments[kindOf(record, rules)];
    if (atLogoutAll === "stays") return false;
    const now = driver.now();
    if (isVisible(record, now.wallMs)) this.ended[isSession ? "sessions" : "otherKeys"] += 1;
    const end = { isMinor: tombstone !== "logout", isReusable: atLogoutAll !== "guarded" };
    sessions.destroyAsOf(record, this.cutoff, end, now);
    driver.wakeForWrites();
    return true;
  }

  /** Begins the walk, unless it has begun. */
  async walk(place: Place): Promise<void> {
    if (this.walks[place] !== "due") return;
    this.walks[place] = "walking";
    const walks = { memory: this.#walkMemory, store: this.#walkStore, disk: this.#settleDisk };
    const isWhole = await walks[place].call(this);
    await this.#confirmed;
    this.walks[place] = isWhole ? "done" : "failed";
  }

  async #walkMemory(): Promise<boolean> {
    // A peer may fill the free memory with evicted records, behind the place that the walk has reached.
    while (await this.#passOverMemory());
    await this.#flushBacking();
    const { driver, disk } = this.#parts;
    if (!driver.replica.store.isIncomplete) return true;
    // No tombstone ends a session that every node has evicted, but a restart could find it on disk.
    disk?.renew();
    return this.#syncDisk();
  }

  /** Records may have come from peers since this node's walk, and their tombstones may still be missing. */
  async #settleDisk(): Promise<boolean> {
    await this.#passOverMemory();
    return this.#syncDisk();
  }

  async #syncDisk(): Promise<boolean> {
    const progress = this.#parts.disk?.sync();
    if (progress === undefined) return true;
    const untilMs = performance.now() + limits.logoutAllDiskMsMax;
    for (; progress() === "pending" && performance.now() < untilMs; this.steps += 1)
      await delay(limits.logoutAllOrderMs, undefined, { ref: false });
    return progress() === "done";
  }

  /** Returns whether it has ended any record. */
  async #passOverMemory(): Promise<boolean> {
    const { live } = this.#parts.driver.replica.store;
    let hasEnded = false;
    for (let after: string | undefined = ""; after !== undefined; this.steps += 1) {
      await nextTurn();
      const beganMs = performance.now();
      const ids: string[] = [];
      for (const id of live.ids("", after, undefined)) {
        if (ids.push(id) >= this.#batchSize) break;
      }
      after = ids.at(-1);
      if (ids.filter((id) => this.end(id)).length === 0) continue;
      hasEnded = true;
      await this.#keepPace(beganMs);
    }
    return hasEnded;
  }

  async #walkStore(): Promise<boolean> {
    let [cursor, failures, unreadable] = ["", 0, 0];
    while (failures < limits.logoutAllScanTriesMax) {
      const page = await this.#scan(
        cursor,
        Math.min(this.#batchSize, backingLimits.backingScanCount),
      );
      if (typeof page === "string") {
        if (page === "cursorInvalid") cursor = "";
        failures += 1;
        await delay(limits.logoutAllScanRetryMs, undefined, { ref: false });
        continue;
      }
      this.steps += 1;
      unreadable += page.unreadable;
      cursor = page.cursor;
      await this.#keepPace(performance.now());
      if (cursor === "") return (await this.#isSaved()) && unreadable === 0;
    }
    return false;
  }

  #scan(cursor: string, count: number): Promise<ScanOutcome> {
    const { driver } = this.#parts;
    const query = { owner: undefined, cursor, count, onLoaded: (id: string) => void this.end(id) };
    return new Promise((resolve) => {
      driver.replica.backing?.scans.scan(query, () => driver.now(), resolve);
      driver.wake();
    });
  }

  /** A scan from the start fails unless the backing store has taken all changes of this node. */
  async #isSaved(): Promise<boolean> {
    return typeof (await this.#scan("", 1)) !== "string";
  }

  /**
   * The peers merge one batch while this node ends the next. No more is in flight, since the saves of
   * apps queue behind the tombstones. A peer that confirms late is left out and has to ask before it
   * reads, so the batches shrink long before that.
   */
  async #keepPace(beganMs: number): Promise<void> {
    const { driver } = this.#parts;
    const { barrier, backing, peers } = driver.replica;
    const previous = this.#confirmed;
    this.#confirmed = new Promise((resolve) => {
      barrier.wait(ackOfAll, driver.now().monotonicMs, resolve);
      driver.wakeForWrites();
    });
    await previous;
    // The barrier does not wait for a peer that is left out, which needs a pause to catch up.
    const isSlow =
      peers.up().some(isLeftOut) || performance.now() > beganMs + limits.logoutAllBatchMs;
    const size = isSlow ? this.#batchSize >> 1 : this.#batchSize + limits.logoutAllBatchMin;
    this.#batchSize = Math.max(limits.logoutAllBatchMin, Math.min(size, limits.logoutAllBatchMax));
    if (isSlow) await delay(limits.logoutAllPauseMs, undefined, { ref: false });
    if ((backing?.fullness ?? 0) > limits.logoutAllBacklogShare) await this.#flushBacking();
  }

  async #flushBacking(): Promise<void> {
    const { driver } = this.#parts;
    const { backing } = driver.replica;
    if (backing === undefined) return;
    await new Promise<void>((resolve) => {
      backing.flush(resolve);
      driver.wake();
    });
  }
}
