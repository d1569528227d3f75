import type { Change } from "../../core/store/change.ts";
import {
  encodeInvalidations,
  encodeWatchEvents,
  type WatchEvent,
} from "../protocol/event-codec.ts";
import { limits as frameLimits } from "../protocol/limits.ts";
import { EventKind } from "../protocol/messages.ts";
import type { MsgpackWriter } from "../protocol/msgpack-writer.ts";
import type { SessionService } from "../service.ts";
import { limits } from "./limits.ts";
import type { ServerCounters } from "./server-counters.ts";

const kindOf: Readonly<Record<Change, number | undefined>> = {
  created: EventKind.created,
  changed: EventKind.changed,
  destroyed: EventKind.destroyed,
  expired: EventKind.expired,
  expired_earlier: undefined,
  touched: undefined,
  evicted: undefined,
};

/**
 * Decides who is told of which changes: watches, by prefix, and clients that keep copies of
 * sessions that they have read (like CLIENT TRACKING of Redis). A client is told once of a change,
 * and reading the session again renews that. As long as there are neither watches nor copies,
 * changes are not looked at.
 */
export class ChangeFeed {
  readonly #service: SessionService;
  readonly #watching = new Set<Subscription>();
  readonly #tracking = new Map<string, Subscription | Set<Subscription>>();
  readonly counters: ServerCounters;
  readonly trackedMax: number;
  readonly #grew: (events: number) => void;
  /** The number of tracked sessions of all connections together. */
  #tracked = 0;
  #observing = false;

  /**
   * `trackedMax`: how many sessions are tracked at most, of all connections together. `grew` is
   * called with the number of events that now wait in addition.
   */
  constructor(
    service: SessionService,
    counters: ServerCounters,
    trackedMax: number,
    grew: (events: number) => void,
  ) {
    this.trackedMax = trackedMax;
    this.#service = service;
    this.counters = counters;
    this.#grew = grew;
  }

  /** The number of tracked sessions, counted for each connection that tracks them. */
  get tracked(): number {
    return this.#tracked;
  }

  /** The number of connections with watches. */
  get watching(): number {
    return this.#watching.size;
  }

  setWatching(subscription: Subscription, watching: boolean): void {
    if (watching) this.#watching.add(subscription);
    else this.#watching.delete(subscription);
    this.#update();
  }

  track(id: string, subscription: Subscription): void {
    const tracking = this.#tracking.get(id);
    if (tracking === undefined) this.#tracking.set(id, subscription);
    else if (tracking instanceof Set) tracking.add(subscription);
    else this.#tracking.set(id, new Set([tracking, subscription]));
    this.#tracked += 1;
    this.#update();
  }

  untrack(id: string, subscription: Subscription): void {
    const tracking = this.#tracking.get(id);
    if (tracking instanceof Set) tracking.delete(subscription);
    if (tracking === subscription || (tracking instanceof Set && tracking.size === 0)) {
      this.#tracking.delete(id);
    }
    this.#tracked -= 1;
    this.#update();
  }

  #update(): void {
    const wanted = this.#watching.size > 0 || this.#tracking.size > 0;
    if (wanted === this.#observing) return;
    this.#observing = wanted;
    this.#service.observe(wanted ? this.#onChange : undefined);
  }

  readonly #onChange = (id: string, change: Change): void => {
    const kind = kindOf[change];
    if (kind !== undefined && this.#watching.size > 0) {
      const event = { kind, id };
      let told = 0;
      for (const each of this.#watching) told += each.happened(event);
      this.#grew(told);
    }
    const tracking = this.#tracking.get(id);
    if (tracking === undefined) return;
    this.#tracking.delete(id);
    const all = tracking instanceof Set ? tracking : new Set([tracking]);
    for (const each of all) {
      this.#tracked -= 1;
      each.invalidated(id);
    }
    this.#grew(all.size);
    this.#update();
  };
}

/** Holds the watches and copies of one connection, and the events that wait for it. */
export class Subscription {
  readonly #feed: ChangeFeed;
  readonly #wake: () => void;
  /** The watched prefixes, by the id of the request. */
  readonly #watches = new Map<number, string>();
  readonly #events = new Map<number, WatchEvent[]>();
  /** The tracked sessions, in the order in which they were first read. */
  readonly #tracked = new Set<string>();
  #invalid: string[] = [];
  #allInvalid = false;
  #trackId = 0;
  #trackMax = 0;
  #isAwake = false;

  /** Calls `wake` when there is something to tell, once until that is written. */
  constructor(feed: ChangeFeed, wake: () => void) {
    this.#feed = feed;
    this.#wake = wake;
  }

  /** The number of events that wait. */
  get waiting(): number {
    let count = this.#invalid.length;
    for (const events of this.#events.values()) count += events.length;
    return count;
  }

  /** False: the connection has too many watches already. */
  watch(requestId: number, prefix: string): boolean {
    if (this.#watches.size >= frameLimits.watchesPerClientMax) return false;
    this.#watches.set(requestId, prefix);
    this.#feed.setWatching(this, true);
    return true;
  }

  /** Returns whether there was such a watch. */
  unwatch(requestId: number): boolean {
    this.#events.delete(requestId);
    const existed = this.#watches.delete(requestId);
    if (this.#watches.size === 0) this.#feed.setWatching(this, false);
    return existed;
  }

  /** Tracks up to this many of the sessions that the client reads from now on; 0: none. */
  setTracking(requestId: number, countMax: number): void {
    this.#trackId = requestId;
    this.#trackMax = countMax;
    this.#dropTracked(countMax);
  }

  /** The client has read this session, and may keep a copy. */
  read(id: string): void {
    if (this.#trackMax === 0 || this.#tracked.has(id)) return;
    this.#tracked.add(id);
    this.#feed.track(id, this);
    // All connections together have reached the limit, so this one gives up its oldest.
    const isFull = this.#feed.tracked > this.#feed.trackedMax;
    this.#dropTracked(isFull ? this.#tracked.size - 1 : this.#trackMax);
  }

  /** Notes an event, and returns how many watches it concerns. */
  happened(event: WatchEvent): number {
    let told = 0;
    for (const [watch, prefix] of this.#watches) {
      if (!event.id.startsWith(prefix)) continue;
      const events = this.#events.get(watch);
      if (events === undefined) this.#events.set(watch, [event]);
      else if (events.length < limits.eventsPerTurnMax) events.push(event);
      else {
        this.#events.set(watch, [{ kind: EventKind.missed, id: "" }]);
        this.#feed.counters.eventsMissed += 1;
      }
      told += 1;
    }
    if (told > 0) this.#wakeOnce();
    return told;
  }

  invalidated(id: string): void {
    this.#tracked.delete(id);
    if (this.#invalid.length < limits.eventsPerTurnMax) this.#invalid.push(id);
    else {
      this.#invalid = [];
      this.#allInvalid = true;
    }
    this.#wakeOnce();
  }

  /** Writes what waits. Until this is called events go on gathering, within bounds. */
  write(writer: MsgpackWriter): void {
    this.#isAwake = false;
    if (this.#events.size > 0) {
      for (const [watch, events] of this.#events) {
        for (const some of inFrames(events)) encodeWatchEvents(writer, watch, some);
      }
      this.#events.clear();
    }
    if (!this.#allInvalid && this.#invalid.length === 0) return;
    if (this.#allInvalid) encodeInvalidations(writer, this.#trackId, undefined);
    else {
      for (const ids of inFrames(this.#invalid)) encodeInvalidations(writer, this.#trackId, ids);
    }
    this.#invalid = [];
    this.#allInvalid = false;
  }

  close(): void {
    this.#watches.clear();
    this.#feed.setWatching(this, false);
    for (const id of this.#tracked) this.#feed.untrack(id, this);
    this.#tracked.clear();
  }

  #wakeOnce(): void {
    if (this.#isAwake) return;
    this.#isAwake = true;
    this.#wake();
  }

  /**
   * Gives up the oldest tracked sessions. The client is told, since it will not hear of their
   * changes.
   */
  #dropTracked(countMax: number): void {
    for (const id of this.#tracked) {
      if (this.#tracked.size <= countMax) break;
      this.#feed.untrack(id, this);
      this.invalidated(id);
    }
  }
}

/** Splits the ids into parts that fit a frame, however long they are. */
function* inFrames<T>(all: readonly T[]): Generator<readonly T[]> {
  for (let start = 0; start < all.length; start += limits.eventsPerFrameMax) {
    yield all.slice(start, start + limits.eventsPerFrameMax);
  }
}
