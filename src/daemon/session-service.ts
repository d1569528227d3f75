import type { Now } from "../base/now.ts";
import type { SessionService } from "../local/service.ts";
import type { Driver } from "../net/driver.ts";
import type { StoryTeller } from "./session-story.ts";

/**
 * The time for commands. Those that have arrived together share one reading of the clocks, which
 * was taken after all of them were sent. It is dropped before anything else can arrive.
 */
export class BatchClock {
  readonly #clock: Pick<Driver, "now">;
  #shared: Now | undefined;

  constructor(clock: Pick<Driver, "now">) {
    this.#clock = clock;
  }

  beginBatch(): void {
    if (this.#shared === undefined) process.nextTick(this.#endBatch);
    this.#shared = this.#clock.now();
  }

  now(): Now {
    return this.#shared ?? this.#clock.now();
  }

  readonly #endBatch = (): void => {
    this.#shared = undefined;
  };
}

/** The replica's commands at the present time; whatever writes wakes the driver. */
export function sessionService(
  driver: Driver,
  teller: StoryTeller,
  about: Pick<SessionService, "hello" | "stats" | "reloadKeys" | "exportState" | "importState">,
): SessionService {
  const { replica } = driver;
  const clock = new BatchClock(driver);
  const written = <T>(outcome: T): T => {
    driver.wake();
    return outcome;
  };
  return {
    ...about,
    knows: (id, write) => replica.knows(id, write),
    mayCreate: (id) => replica.state !== "joining" && !replica.store.needsFetch(id),
    knowsAll: () => replica.state !== "joining",
    fetch: (id, write, done) => driver.fetch(id, write, done),
    confirm: (id, ack, done) => driver.confirm(id, ack, done),
    prefetch: (sought) => {
      clock.beginBatch();
      replica.store.prefetch(sought);
    },
    get: (id) => replica.sessions.get(id, clock.now()),
    read: (id) => replica.sessions.read(id, clock.now()),
    create: (id, attributes, lifetime) =>
      written(replica.sessions.create(id, attributes, lifetime, clock.now())),
    set: (id, attributes, lifetime) =>
      written(replica.sessions.set(id, attributes, lifetime, clock.now())),
    patch: (id, set, unset, ifStamp) =>
      written(replica.sessions.patch(id, set, unset, clock.now(), ifStamp)),
    touch: (id, idleMs) => written(replica.sessions.touch(id, idleMs, clock.now())),
    destroy: (id) => written(replica.sessions.destroy(id, clock.now())),
    rotate: (id, newId) => written(replica.sessions.rotate(id, newId, clock.now())),
    destroyAll: (owner, except) => written(replica.sessions.destroyAll(owner, except, clock.now())),
    observe: (observer) => teller.observe(observer),
    why: (id, done) => void teller.tell(id).then((story) => done({ ...story })),
    list: (query) => replica.sessions.list(query, clock.now()),
    count: () => replica.store.live.size,
  };
}
