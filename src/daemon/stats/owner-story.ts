import { isCount, isNumber, listOf, objectWith, type Shaped } from "../../base/shapes.ts";
import { ownerName } from "../../base/stored-names.ts";
import type { Cause } from "../../core/commands/causes.ts";
import { Topic } from "../../core/messages/questions.ts";
import type { StoredRecord } from "../../core/store/stored-record.ts";
import type { Attribute } from "../../session/record.ts";
import { type Stamp, stampTimeOf, stampWallMs, tagOf } from "../../session/stamp.ts";
import { limits } from "../limits.ts";
import {
  distinctLogins,
  type EndedLogin,
  EndedLogins,
  isEndedLogin,
  isWritten,
  type LoginEnd,
} from "./ended-logins.ts";
import { type Asker, answerPeers, askPeers, silentNodes } from "./peer-questions.ts";
import type { Mark, Writers } from "./writers.ts";

export interface ToldEnding {
  readonly state: LoginEnd;
  readonly createdMs: number;
  readonly ended: Mark;
  readonly cause?: Cause;
  /** The session has moved to a new id. */
  readonly isRenamed?: true;
}

/** What all nodes remember of the endings of one owner's sessions. */
export interface OwnerStory {
  /** The latest first. */
  readonly endings: readonly ToldEnding[];
  /** Whether the nodes remember earlier ones too. */
  readonly more: boolean;
  /** Whether expiries and evictions are left out, since the owner has too many live sessions to check them. */
  readonly hidesLapses?: true | undefined;
  /** The nodes that have answered, each with the time since which it has forgotten nothing. */
  readonly nodes: readonly { readonly node: string; readonly sinceMs: number }[];
  /** The nodes that have not answered. */
  readonly silent: readonly string[];
  /** If so, no node sees the expiry of a session that only the backing store holds. */
  readonly hasBackingStore: boolean;
}

/** One node's answer. `live` has the creation times of the owner's first `liveLoginsToldMax` sessions in its memory. */
type Memory = Shaped<typeof isMemory>;
const isMemory = objectWith({
  logins: listOf(isEndedLogin),
  live: listOf(isCount),
  sinceMs: isNumber,
});

/** Remembers whose sessions have ended, and asks all nodes for those of one owner. */
export class OwnerStories {
  readonly #driver: Asker;
  readonly #writers: Writers;
  readonly #node: string;
  readonly #tag: number;
  readonly #startedMs: number;
  readonly #logins: EndedLogins;

  constructor(driver: Asker, writers: Writers, node: string) {
    const { store, boot } = driver.replica;
    this.#driver = driver;
    this.#writers = writers;
    this.#node = node;
    this.#tag = tagOf(boot);
    this.#startedMs = driver.now().wallMs;
    this.#logins = new EndedLogins(() =>
      Math.min(
        limits.endedLoginsMax,
        Math.ceil(store.memory.memoryMax / limits.storeBytesPerLogin),
      ),
    );
    store.observeOwners({
      disowned: (record, owner, by) => this.#note("disowned", record, owner, by),
      evicted: (record, wallMs) => this.lapsed("evicted", record, wallMs),
    });
    answerPeers(driver, Topic.endings, (owner) =>
      typeof owner === "string" ? this.#memoryOf(owner) : null,
    );
  }

  /** `record` is the session as it was before. */
  destroyed(record: StoredRecord, by: Stamp): void {
    this.#note("destroyed", record, record.attribute(ownerName), by);
  }

  lapsed(state: "expired" | "evicted", record: StoredRecord, atMs: number): void {
    const owner = record.attribute(ownerName);
    if (owner === undefined) return;
    const time = Math.max(stampTimeOf(atMs), owner.stamp.time + 1);
    this.#note(state, record, owner, { time, tag: this.#tag });
  }

  async tell(owner: string): Promise<OwnerStory> {
    const answers = await askPeers(this.#driver, Topic.endings, owner, isMemory);
    const memories = [{ node: this.#node, ...this.#memoryOf(owner) }];
    for (const [{ name }, told] of answers)
      memories.push({
        ...told,
        node: name,
        logins: told.logins.slice(0, limits.endingsToldMax + 1),
      });
    const seen = memories.flatMap(({ logins }) => logins);
    const live = new Set(memories.flatMap((memory) => memory.live));
    // An expiry or an eviction on one node is an ending only if no other node has the session.
    const isLiveCut = memories.some((memory) => memory.live.length >= limits.liveLoginsToldMax);
    const isEnding = (login: EndedLogin) =>
      isWritten(login) || !(isLiveCut || live.has(login.createdTime));
    const all = distinctLogins(seen.filter(isEnding), live);
    const shown = all.slice(0, limits.endingsToldMax);
    const causes = await this.#writers.causesOf(shown.map(({ end }) => end));
    // A move destroys the old id and creates the new one with the same stamp.
    const starts = new Set([...live, ...seen.map(({ createdTime }) => createdTime)]);
    const endings = shown.map((login, at): ToldEnding => {
      const { state, createdTime, end } = login;
      const { atMs, by } = this.#writers.markOf(end);
      return {
        state,
        createdMs: stampWallMs(createdTime),
        ended: { atMs, by: state === "expired" ? undefined : by },
        ...(isWritten(login) && { cause: causes[at] ?? "unknown" }),
        ...(state === "destroyed" && starts.has(end.time) && { isRenamed: true }),
      };
    });
    const isCut = memories.some(
      ({ logins }) => logins.filter(isEnding).length > limits.endingsToldMax,
    );
    return {
      endings,
      more: isCut || all.length > shown.length,
      ...(isLiveCut && !seen.every(isWritten) && { hidesLapses: true }),
      nodes: memories.map(({ node, sinceMs }) => ({ node, sinceMs })),
      silent: silentNodes(this.#driver, (peer) => answers.has(peer)),
      hasBackingStore: this.#driver.replica.backing !== undefined,
    };
  }

  #note(state: LoginEnd, { life }: StoredRecord, owner: Attribute | undefined, end: Stamp): void {
    if (owner?.value === undefined) return;
    const login = { state, createdTime: life.stamp.time, ownedTime: owner.stamp.time, end };
    this.#logins.note(owner.value, login);
  }

  #memoryOf(owner: string): Memory {
    const { store } = this.#driver.replica;
    const live: number[] = [];
    for (const id of store.live.ids("", "", owner)) {
      if (live.push(store.peek(id)?.life.stamp.time ?? 0) >= limits.liveLoginsToldMax) break;
    }
    const logins = this.#logins.of(owner, limits.endingsToldMax + 1);
    return { logins, live, sinceMs: Math.max(this.#startedMs, this.#logins.sinceMs) };
  }
}
