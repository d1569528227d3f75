import type {
  Ack,
  DestroyedAll,
  Lifetime,
  ListPage,
  ListQuery,
  NamedValue,
  PackedView,
  SessionView,
  WriteOutcome,
} from "../../../src/core/commands/commands.ts";
import type { Mark } from "../../../src/core/consistency/write-barrier.ts";
import type { Doubt, Need, Resolved } from "../../../src/core/reads/doubts.ts";
import type { Change, Observer } from "../../../src/core/store/change.ts";
import type { KeyNames, StatePiece } from "../../../src/local/protocol/reply-codec.ts";
import type { HelloReply, Lease, SessionService, StateReport } from "../../../src/local/service.ts";
import { isNote, ownerName, type Value } from "../../../src/session/record.ts";
import { compareStamps, type Stamp } from "../../../src/session/stamp.ts";
import { packedView } from "../replica/packed-view.ts";

interface FakeSession {
  readonly attributes: Map<string, Value>;
  idleMs: number;
  absoluteDeadlineMs: number;
  deadlineMs: number;
  stamp: Stamp;
}

import { isOfOtherOwner } from "../../../src/core/commands/owner-marks.ts";

const idleMsDefault = 1_800_000;
const refused = { applied: false, stamp: undefined } as const;
const nothingWritten: WriteOutcome = { ...refused, refusal: undefined };

/** What the service promises, in memory and for one node; the test moves its clock. */
export class FakeService implements SessionService {
  readonly calls: string[] = [];
  /** Of which sessions it was told together that commands on them follow. */
  readonly prefetched: string[][] = [];
  attributesMax = 16;
  state = "ready";
  nowMs = Date.now();
  readonly #sessions = new Map<string, FakeSession>();
  readonly #destroyed = new Set<string>();
  #writes = 0;
  #observer: Observer | undefined;

  get keys(): never {
    throw new Error("clients of Redis need a ReplicaService");
  }

  hello(): HelloReply {
    return { version: "0.1.0-test", node: "app-1", cluster: "test", state: this.state };
  }

  /** Sessions that have to be fetched first; a test lets them through or not. */
  readonly unknown = new Map<string, (known: boolean) => void>();

  check(id: string): Doubt | undefined {
    return this.unknown.has(id) ? "joining" : undefined;
  }

  knowsAll(): boolean {
    return this.state !== "joining";
  }

  reachesAll(): boolean {
    return true;
  }

  resolve(ids: readonly string[], _need: Need, done: Resolved): void {
    const open = new Set(ids.filter((id) => this.unknown.has(id)));
    let failure: Doubt | undefined;
    if (open.size === 0) done();
    for (const id of open) {
      this.unknown.set(id, (isKnown) => {
        if (!isKnown) failure = "joining";
        if (open.delete(id) && open.size === 0) done(failure);
      });
    }
  }

  conditionally<T>(_condition: unknown, run: () => T): T {
    return run();
  }

  undeferred<T>(run: () => T): T {
    return run();
  }

  flushRenewals(): void {}

  saves(): number {
    return this.#writes;
  }

  mark(): Mark {
    return { first: 1, time: 0, atMs: 0 };
  }

  lease(_scopes: unknown, done: (lease: Lease | undefined) => void): void {
    done({ isValid: () => true, release: (then) => then(true, 0) });
  }

  /** Writes that wait for peers: a test lets them go on. */
  readonly confirming: ((peers: number) => void)[] = [];
  confirmationsMax = 4;

  replicate({ peers }: Ack, done: (holders: number, isEverywhere: boolean) => void): boolean {
    if (peers === "all") done(0, true);
    else if (this.confirming.length >= this.confirmationsMax) return false;
    else this.confirming.push((holders) => done(holders, false));
    return true;
  }

  prefetch(sought: readonly { readonly id: string }[]): void {
    this.prefetched.push(sought.map(({ id }) => id));
  }

  read(id: string): PackedView | undefined {
    const view = this.get(id);
    return view && packedView(view);
  }

  get(id: string): SessionView | undefined {
    this.calls.push("get");
    const session = this.#alive(id);
    if (session === undefined) return undefined;
    const { stamp } = session;
    const attributes = [...session.attributes].map(([name, value]) => ({ name, stamp, value }));
    // A removed attribute is in the record, and must not be in a reply.
    const removed = { name: "removed", stamp, value: undefined };
    return { attributes: [...attributes, removed], stamp, expiresAtMs: session.deadlineMs };
  }

  create(id: string, attributes: readonly NamedValue[], lifetime: Lifetime): WriteOutcome {
    this.calls.push("create");
    if (this.#alive(id) !== undefined) return { ...refused, refusal: "exists" };
    this.#destroyed.delete(id);
    return this.#store(id, attributes, lifetime);
  }

  set(id: string, attributes: readonly NamedValue[], lifetime: Lifetime): WriteOutcome {
    this.calls.push("set");
    return this.#destroyed.has(id) ? nothingWritten : this.#store(id, attributes, lifetime);
  }

  patch(
    id: string,
    set: readonly NamedValue[],
    unset: readonly string[],
    ifStamp?: Stamp,
  ): WriteOutcome {
    this.calls.push("patch");
    const session = this.#alive(id);
    if (session === undefined) return nothingWritten;
    if (ifStamp !== undefined && compareStamps(ifStamp, session.stamp) !== 0) {
      return { ...refused, refusal: "changed" };
    }
    const held = [...session.attributes].map(([name, value]) => ({
      name,
      value,
      stamp: session.stamp,
    }));
    if (isOfOtherOwner(held, set, unset)) return { ...refused, refusal: "other_owner" };
    this.tell(id, "changed");
    for (const { name, value } of set) session.attributes.set(name, value);
    for (const name of unset) session.attributes.delete(name);
    session.stamp = this.#stamp();
    return { applied: true, stamp: session.stamp, refusal: undefined };
  }

  touch(id: string, idleMs: number | undefined): WriteOutcome {
    this.calls.push("touch");
    const session = this.#alive(id);
    if (session === undefined) return nothingWritten;
    session.idleMs = idleMs ?? session.idleMs;
    this.#prolong(session);
    return { applied: true, stamp: undefined, refusal: undefined };
  }

  destroy(id: string): WriteOutcome {
    this.calls.push("destroy");
    if (this.#alive(id) === undefined) return nothingWritten;
    this.#sessions.delete(id);
    this.#destroyed.add(id);
    this.tell(id, "destroyed");
    return { applied: true, stamp: this.#stamp(), refusal: undefined };
  }

  /** As many as one call of destroyAll ends. */
  destroyAllMax = Number.POSITIVE_INFINITY;

  destroyAll(owner: Value, except: string | undefined): DestroyedAll {
    this.calls.push("destroyAll");
    const owned = [...this.#sessions].filter(
      ([id, { attributes }]) => attributes.get(ownerName) === owner && id !== except,
    );
    const slice = owned.slice(0, this.destroyAllMax);
    let stamp: Stamp | undefined;
    for (const [id] of slice) stamp = this.destroy(id).stamp;
    return { count: slice.length, stamp, complete: true, more: slice.length < owned.length };
  }

  /** Whether somebody listens. */
  get isObserved(): boolean {
    return this.#observer !== undefined;
  }

  publish(_channel: Uint8Array, _text: Uint8Array, done?: () => void): void {
    done?.();
  }

  subscribe(): void {}

  ask(_question: Uint8Array, done: (answers: readonly Uint8Array[]) => void): void {
    done([]);
  }

  answerWith(): void {}

  usage() {
    return { bytes: 0, sessionBytes: 0, bytesMax: 0, evicted: 0, expired: 0 };
  }

  observe(observer: Observer | undefined): void {
    this.#observer = observer;
  }

  /** As if it came from a peer. */
  tell(id: string, change: Change): void {
    this.#observer?.(id, isNote(id) ? "touched" : change);
  }

  rotate(id: string, newId: string): WriteOutcome {
    this.calls.push("rotate");
    const session = this.#alive(id);
    if (session === undefined) return nothingWritten;
    if (this.#alive(newId) !== undefined) return { ...refused, refusal: "exists" };
    this.#sessions.delete(id);
    this.#destroyed.add(id);
    session.stamp = this.#stamp();
    this.#sessions.set(newId, session);
    return { applied: true, stamp: session.stamp, refusal: undefined };
  }

  list(query: ListQuery): ListPage {
    const ids = [...this.#sessions.keys()].sort().filter((id) => id > query.cursor && !isNote(id));
    const page = ids.slice(0, query.limit);
    const sessions = page.flatMap((id) => {
      const session = id.startsWith(query.prefix) ? this.#alive(id) : undefined;
      const owner = session?.attributes.get(ownerName);
      if (query.owner !== undefined && query.owner !== owner) return [];
      return session === undefined ? [] : [{ id, expiresAtMs: session.deadlineMs }];
    });
    return { sessions, cursor: page.length < ids.length ? (page.at(-1) ?? "") : "" };
  }

  count(): number {
    const ids = [...this.#sessions.keys()].filter((id) => !isNote(id));
    return ids.filter((id) => this.#alive(id) !== undefined).length;
  }

  stats(): Record<string, unknown> {
    return { sessions: this.count(), bytes: 2 ** 40, share: 0.5, peers: [{ name: "app-2" }] };
  }

  /** What a test wants to be told of any session. */
  story: Record<string, unknown> = { state: "unknown" };

  why(_id: string, done: (story: Record<string, unknown>) => void): void {
    this.calls.push("why");
    setImmediate(done, this.story);
  }

  /** What a test wants to be answered. */
  keyNames: KeyNames | string = { uses: "1a2b3c4d", opens: ["5e6f7a8b"] };

  preload(_job: number, _mayLoad: boolean, done: (report: Record<string, unknown>) => void): void {
    done({});
  }

  peerWarnings(done: (report: Record<string, unknown>) => void): void {
    this.calls.push("peerWarnings");
    done({});
  }

  survey(): Record<string, unknown> {
    this.calls.push("survey");
    return {};
  }

  logRemoval(): void {
    this.calls.push("logRemoval");
  }

  reloadKeys(): KeyNames | string {
    this.calls.push("reloadKeys");
    return this.keyNames;
  }

  exportState(job: number): StatePiece {
    const bytes = job === 0 ? Buffer.from("sealed") : Buffer.alloc(0);
    return { job: 1, records: 2, recordsInAll: 3, bytes };
  }

  importState(job: number, evenOld: boolean, bytes: Buffer): StateReport | string {
    if (bytes.toString() === "old" && !evenOld) return "the file is too old";
    return {
      job: job + 1,
      records: bytes.length,
      withoutRoom: 0,
      damagedBytes: 0,
      isWhole: bytes.length === 0,
    };
  }

  #alive(id: string): FakeSession | undefined {
    const session = this.#sessions.get(id);
    const over = session !== undefined && session.deadlineMs > 0 && session.deadlineMs < this.nowMs;
    return over ? undefined : session;
  }

  #store(id: string, attributes: readonly NamedValue[], lifetime: Lifetime): WriteOutcome {
    if (attributes.length > this.attributesMax)
      return { ...refused, refusal: "too_many_attributes" };
    const bytes = attributes.reduce((sum, { value }) => sum + value.length, 0);
    if (bytes > 1_048_576) return { ...refused, refusal: "too_large" };
    const before = this.#alive(id);
    const stamp = this.#stamp();
    const absoluteMs = lifetime.absoluteMs ?? 0;
    const session: FakeSession = {
      attributes: new Map(attributes.map(({ name, value }) => [name, value])),
      idleMs: lifetime.idleMs ?? before?.idleMs ?? idleMsDefault,
      absoluteDeadlineMs: absoluteMs === 0 ? 0 : this.nowMs + absoluteMs,
      deadlineMs: 0,
      stamp,
    };
    this.#prolong(session);
    this.#sessions.set(id, session);
    this.tell(id, before === undefined ? "created" : "changed");
    return { applied: true, stamp, refusal: undefined };
  }

  #prolong(session: FakeSession): void {
    const deadlines = [session.absoluteDeadlineMs];
    if (session.idleMs > 0) deadlines.push(this.nowMs + session.idleMs);
    const set = deadlines.filter((deadline) => deadline > 0);
    session.deadlineMs = set.length === 0 ? 0 : Math.min(...set);
  }

  #stamp(): Stamp {
    this.#writes += 1;
    return { time: 800_000_000_000_000 + this.#writes, tag: 4_000_000_000 };
  }
}
