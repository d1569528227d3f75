import { isCount, objectWith, oneOf, type Shaped } from "../../base/shapes.ts";
import { type Stamp, stampWallMs, tagMax } from "../../session/stamp.ts";
import { keyOf } from "./expired-sessions.ts";

/** `disowned`: the session went on without the user, or with another one. */
export const loginEnds = ["destroyed", "disowned", "expired", "evicted"] as const;
export type LoginEnd = (typeof loginEnds)[number];

/** How a session has ceased to be its owner's. */
export type EndedLogin = Shaped<typeof isEndedLogin>;
export const isEndedLogin = objectWith({
  state: oneOf(loginEnds),
  /** The stamp time of the session's creation, by which all nodes recognize the session. */
  createdTime: isCount,
  /** The stamp time of the last write that named the owner. */
  ownedTime: isCount,
  /** The write that ended it. Of an expiry or an eviction, this is the time and the node that saw it. */
  end: objectWith<Stamp>({ time: isCount, tag: isCount }),
});

/** A row has the owner's hash, the three times, and the end's tag and state in one number. */
const columns = 5;
const tags = tagMax + 1;

/**
 * Remembers the latest endings of sessions that had an owner, in a ring buffer. It has neither ids nor
 * names. Each ending takes 40 bytes, which the system commits only when first written.
 */
export class EndedLogins {
  readonly #sizeOf: () => number;
  #max = 0;
  #table = new Float64Array(0);
  #noted = 0;
  #forgottenTime = 0;

  /** `sizeOf` is asked at the first ending for the number of endings to keep. */
  constructor(sizeOf: () => number) {
    this.#sizeOf = sizeOf;
  }

  note(owner: string, { state, createdTime, ownedTime, end }: EndedLogin): void {
    if (this.#noted === 0) {
      this.#max = this.#sizeOf();
      this.#table = new Float64Array(columns * this.#max);
    }
    const at = columns * (this.#noted++ % this.#max);
    this.#forgottenTime = Math.max(this.#forgottenTime, this.#table[at + 3] ?? 0);
    const kind = loginEnds.indexOf(state) * tags + end.tag;
    this.#table.set([keyOf(owner), createdTime, ownedTime, end.time, kind], at);
  }

  /** Returns the owner's endings that were noted last. */
  of(owner: string, countMax: number): EndedLogin[] {
    const key = keyOf(owner);
    const found: EndedLogin[] = [];
    const size = Math.min(this.#noted, this.#max);
    for (let back = 1; back <= size && found.length < countMax; back++) {
      const at = columns * ((this.#noted - back) % this.#max);
      if (this.#table[at] !== key) continue;
      const [createdTime = 0, ownedTime = 0, time = 0, kind = 0] = this.#table.subarray(at + 1);
      const state = loginEnds[Math.floor(kind / tags)] ?? "destroyed";
      found.push({ state, createdTime, ownedTime, end: { time, tag: kind % tags } });
    }
    return found;
  }

  /** No ending after this time has been forgotten. It is 0 until one is. */
  get sinceMs(): number {
    return this.#forgottenTime && stampWallMs(this.#forgottenTime);
  }
}

/**
 * Makes one ending of each login from what several nodes have seen, and returns them the latest first.
 * Nodes see one end in different ways: Passport removes the user and then destroys the session, and a
 * node that gets both writes at once sees only the second. So the first write that ends a login counts.
 * An expiry or an eviction counts only if there is no such write, and no node has the session alive.
 */
export function distinctLogins(
  seen: readonly EndedLogin[],
  live: ReadonlySet<number>,
): EndedLogin[] {
  const latestFirst = (one: EndedLogin, other: EndedLogin) => other.end.time - one.end.time;
  const sorted = seen.toSorted(latestFirst);
  const lost = (state: LoginEnd) =>
    sorted.filter((each) => each.state === state && !live.has(each.createdTime));
  const distinct: EndedLogin[] = [];
  for (const login of [
    ...sorted.filter(isWritten).reverse(),
    ...lost("expired"),
    ...lost("evicted"),
  ]) {
    // `logout --all` dates its ends back, so a save may be later than the end.
    const isSame = ({ createdTime, end }: EndedLogin) =>
      createdTime === login.createdTime &&
      (end.time > login.ownedTime || end.time === login.end.time);
    if (!distinct.some(isSame)) distinct.push(login);
  }
  return distinct.sort(latestFirst);
}

/** Whether a client's write has ended the login, which so has a cause. */
export function isWritten({ state }: EndedLogin): boolean {
  return state === "destroyed" || state === "disowned";
}
