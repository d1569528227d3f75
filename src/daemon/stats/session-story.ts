import { setTimeout as delay, setImmediate as nextTurn } from "node:timers/promises";
import { backOffMs } from "../../base/back-off.ts";
import type { Cause } from "../../core/commands/causes.ts";
import type { PeerName } from "../../core/outbox.ts";
import type { Holding } from "../../core/reads/census.ts";
import { limits as readsLimits } from "../../core/reads/limits.ts";
import type { Observer } from "../../core/store/change.ts";
import {
  deadlinesOf,
  expiresAtMs,
  isVisible,
  lastUseMs,
  visibleUntilMs,
} from "../../core/store/expiry/lifetime.ts";
import { flushesId, type KeySurvey } from "../../local/redis/key-facts.ts";
import type { Driver } from "../../net/driver.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import type { SessionState } from "../../session/record.ts";
import { compareStamps, type Stamp } from "../../session/stamp.ts";
import { isRenamedEnd } from "../../session/tombstone.ts";
import { limits } from "../limits.ts";
import { ExpiredSessions, expiredMsOf } from "./expired-sessions.ts";
import { FlushedKeys } from "./flushed-keys.ts";
import { OwnerStories, type OwnerStory } from "./owner-story.ts";
import { silentNodes } from "./peer-questions.ts";
import { type Mark, Writers } from "./writers.ts";

/** The history of one session, as far as the nodes know it. Times are milliseconds since 1970. */
export interface SessionStory {
  readonly state: "alive" | "destroyed" | "expired" | "unknown";
  readonly created?: Mark;
  readonly written?: Mark;
  readonly usedMs?: number | undefined;
  /** When it expires if it is not used, or 0 for never. */
  readonly endsMs?: number;
  readonly ended?: Mark;
  /** Who has destroyed it, unless that was a flush. */
  readonly cause?: Cause;
  /** The new id, if the session was moved to one. */
  readonly movedTo?: string | undefined;
  /** A Redis client has moved it to another key, which its tombstone does not name. */
  readonly isRenamed?: true;
  /** A Redis client has destroyed it with FLUSHDB or FLUSHALL. */
  readonly isFlushed?: true;
  /** Whether the backing store holds it, if there is a backing store. */
  readonly stored?: "held" | "absent" | "silent";
  /** The nodes' names, grouped by what they hold of it. `silent` includes unreachable nodes. */
  readonly nodes: Readonly<Record<Holding | "silent", readonly string[]>>;
  /** This node's name. It remembers every session that has expired since `sinceMs`. */
  readonly node: string;
  readonly sinceMs: number;
}

type Life = Omit<SessionStory, "nodes" | "node" | "sinceMs">;

/**
 * Reconstructs what happened to a session. Records and tombstones show when and where it was
 * created, written and destroyed, and each node is asked what it holds now. Expired sessions leave
 * no record, so this class remembers them.
 */
export class StoryTeller {
  readonly expired = new ExpiredSessions();
  readonly writers: Writers;
  readonly #flushed = new FlushedKeys();
  readonly #owners: OwnerStories;
  readonly #driver: Driver;
  readonly #node: string;
  readonly #startedMs: number;
  /** The announcer allows one observer, so this class forwards changes to a second one. */
  #observer: Observer | undefined;

  constructor(
    driver: Driver,
    self: Pick<PeerName, "name" | "boot">,
    survey: Pick<KeySurvey, "note" | "isSession">,
  ) {
    this.#driver = driver;
    this.#node = self.name;
    this.#startedMs = driver.now().wallMs;
    this.writers = new Writers(driver, self);
    this.#owners = new OwnerStories(driver, this.writers, self.name);
    driver.replica.announcer.observe((id, change, state, end) => {
      if (id === flushesId) this.#flushed.changed(state);
      if ((change === "expired" || change === "expired_earlier") && state) {
        const flush = this.#flushed.flushOf(state);
        const { wallMs } = driver.now();
        this.expired.note(state, wallMs, flush);
        this.#owners.lapsed("expired", state, expiredMsOf(state, wallMs));
        if (flush !== undefined && survey.isSession(id)) this.#flushed.countSession(flush);
      } else if (end && state) this.#owners.destroyed(state, end.stamp);
      survey.note(id);
      this.#observer?.(id, change, state, end);
    });
  }

  observe(observer: Observer | undefined): void {
    this.#observer = observer;
  }

  /** The last flush that has ended sessions, if it is recent. */
  get lastFlush(): (Mark & { readonly sessions: number }) | undefined {
    const { last } = this.#flushed;
    const flush = last && { ...this.writers.markOf(last.stamp), sessions: last.sessions };
    return flush && flush.atMs > this.#driver.now().wallMs - limits.flushRemarkMs
      ? flush
      : undefined;
  }

  tellOfOwner(owner: string): Promise<OwnerStory> {
    return this.#owners.tell(owner);
  }

  async tell(id: string): Promise<SessionStory> {
    const { store } = this.#driver.replica;
    const here = store.has(id) ? "held" : store.hasStub(id) ? "evicted" : "absent";
    const nodes = await this.#askAll(id, here);
    const stored = await this.#askBacking(id);
    // The record of flushes may have been loaded without a change.
    this.#flushed.changed(store.peek(flushesId));
    const life = this.#lifeOf(id) ?? { state: nodes.held.length > 0 ? "alive" : "unknown" };
    const { state, isFlushed } = life;
    const end = state === "destroyed" && !isFlushed ? store.peek(id)?.life.stamp : undefined;
    const [[cause], movedTo] = await Promise.all([
      this.writers.causesOf(end ? [end] : []),
      end && this.#successorOf(end),
    ]);
    const sinceMs = Math.max(this.#startedMs, this.expired.sinceMs);
    const known = { ...(cause && { cause }), movedTo, ...(stored && { stored }) };
    return { ...life, ...known, nodes, node: this.#node, sinceMs };
  }

  /** Loads the session from the backing store, and records it if it has expired. */
  async #askBacking(id: string): Promise<SessionStory["stored"]> {
    const driver = this.#driver;
    const { backing } = driver.replica;
    if (backing === undefined) return undefined;
    driver.wake();
    const [found] = await Promise.all([
      new Promise<SessionState | "none" | "unavailable">((resolve) =>
        backing.scans.peek(id, driver.now(), resolve),
      ),
      new Promise((resolve) => backing.load(id, false, resolve)),
    ]);
    if (typeof found === "string") return found === "none" ? "absent" : "silent";
    const { wallMs } = driver.now();
    const isNoted = this.expired.find(id)?.created.time === found.life.stamp.time;
    if (found.life.alive && !isVisible(found, wallMs) && !isNoted) this.expired.note(found, wallMs);
    return "held";
  }

  async #askAll(id: string, here: Holding): Promise<SessionStory["nodes"]> {
    const { peers, fetcher } = this.#driver.replica;
    const question = fetcher.census.open(id);
    for (let tries = 0; question && fetcher.census.ask(question, peers.up()); tries++) {
      const pauseMs = backOffMs(readsLimits.fetchRetryMs, tries);
      if (pauseMs >= protocolLimits.fetchMsMax) break;
      await delay(pauseMs);
    }
    if (question !== undefined) fetcher.census.close(question);
    const nodes: Record<Holding, string[]> = { held: [], evicted: [], absent: [] };
    nodes[here].push(this.#node);
    for (const peer of peers.up()) {
      const holding = question?.answers.get(peer);
      if (holding !== undefined) nodes[holding].push(peer.name);
    }
    const silent = silentNodes(this.#driver, (peer) => question?.answers.has(peer) === true);
    return { ...nodes, silent };
  }

  /** Describes the session from this node's record, which includes the peers' replies by now. */
  #lifeOf(id: string): Life | undefined {
    const record = this.#driver.replica.store.peek(id);
    if (record === undefined || record.life.stamp.time === 0) {
      const expired = this.expired.find(id);
      if (expired === undefined) return undefined;
      const { endedMs, usedMs, created, flushTag } = expired;
      if (flushTag !== undefined)
        return this.#flushedLife(created, { atMs: endedMs, by: this.writers.nameOf(flushTag) });
      const began = this.writers.markOf(created);
      const ended = { atMs: endedMs, by: undefined };
      return { state: "expired", created: began, usedMs: usedMs || undefined, ended };
    }
    const { life, newest, expiry, ownDeadlineMs = 0 } = record;
    if (!life.alive) {
      const ended = this.writers.markOf(life.stamp);
      return { state: "destroyed", ended, ...(isRenamedEnd(life) && { isRenamed: true }) };
    }
    const flush = this.#flushed.flushOf(record);
    if (flush !== undefined) return this.#flushedLife(life.stamp, this.writers.markOf(flush));
    const isOver = !isVisible(record, this.#driver.now().wallMs);
    const written = this.writers.markOfWrite(newest);
    const usedMs = Math.max(lastUseMs(record), ownDeadlineMs - expiry.idleMs);
    return {
      state: isOver ? "expired" : "alive",
      created: this.writers.markOf(life.stamp),
      written,
      usedMs: expiry.idleMs > 0 ? Math.max(usedMs, written.atMs) : undefined,
      ...(isOver && { ended: { atMs: visibleUntilMs(deadlinesOf(record)), by: undefined } }),
      endsMs: expiresAtMs(deadlinesOf(record), ownDeadlineMs),
    };
  }

  #flushedLife(created: Stamp, ended: Mark): Life {
    return { state: "destroyed", isFlushed: true, created: this.writers.markOf(created), ended };
  }

  /**
   * Finds the new id of a moved session. A move destroys the old id and creates the new one with
   * the same stamp, so this scans all sessions for that stamp, a batch per turn.
   */
  async #successorOf(stamp: Stamp): Promise<string | undefined> {
    const { store } = this.#driver.replica;
    let after = "";
    for (let left = 0; left === 0; await nextTurn()) {
      left = limits.movedScanMax;
      for (const other of store.live.ids("", after, undefined)) {
        const life = store.peek(other)?.life;
        if (life !== undefined && compareStamps(life.stamp, stamp) === 0) return other;
        after = other;
        left -= 1;
        if (left === 0) break;
      }
    }
    return undefined;
  }
}
