import { lru } from "../../base/lru.ts";
import { isNumber, isText, listOf } from "../../base/shapes.ts";
import { type Cause, causes } from "../../core/commands/causes.ts";
import type { Peer } from "../../core/membership/peer.ts";
import { Topic } from "../../core/messages/questions.ts";
import type { CoreEvent, PeerName } from "../../core/outbox.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { type Stamp, stampWallMs, tagOf } from "../../session/stamp.ts";
import { mayBeOfWriter } from "../../session/write-stamps.ts";
import { limits } from "../limits.ts";
import { type Asker, answerPeers, askPeers } from "./peer-questions.ts";

/** When something happened, and on which node. The node is unknown after all nodes have stopped. */
export interface Mark {
  readonly atMs: number;
  readonly by: string | undefined;
}

/**
 * Tells who has issued a stamp, and why. A stamp names only a boot, which may be over by now. So a
 * node that starts inherits the names of earlier boots from its eldest peer, and the names outlive a
 * rolling restart. The cause is known only to the boot itself; see `Causes`.
 */
export class Writers {
  readonly #driver: Asker;
  readonly #self: Pick<PeerName, "name" | "boot">;
  readonly #tag: number;
  /** Maps the boot tag in a stamp to the name of its node. */
  readonly #names = lru<number, string>(limits.writersKnownMax);
  #isInheriting = false;

  constructor(driver: Asker, self: Pick<PeerName, "name" | "boot">) {
    this.#driver = driver;
    this.#self = self;
    this.#tag = tagOf(self.boot);
    this.#met(self);
    answerPeers(driver, Topic.writers, (asked) =>
      asked === this.#tag ? [...this.#names].reverse() : [],
    );
    answerPeers(driver, Topic.causes, (stamps) => {
      const asked = Array.isArray(stamps) ? stamps.slice(0, limits.endingsToldMax) : [];
      return asked.map((stamp) => this.#ownCauseOf(Object(stamp)));
    });
  }

  onEvent(event: CoreEvent): void {
    const { writer } = this.#driver.replica;
    if (event.event === "time_followed" && event.records > 0) writer.restamped();
    if (event.event === "peer_up" || event.event === "peer_restarted") this.#met(event.peer);
    // The core reports events in the middle of its work, when it must not be called.
    if (event.event === "ready" || event.event === "peer_up")
      queueMicrotask(() => void this.#inherit());
  }

  markOf({ time, tag }: Stamp): Mark {
    return { atMs: stampWallMs(time), by: this.nameOf(tag) };
  }

  nameOf(tag: number): string | undefined {
    return this.#names.peek(tag);
  }

  /** Unlike a start or an end, a write may be backdated, and its tag may then fit several nodes. */
  markOfWrite(stamp: Stamp): Mark {
    const mark = this.markOf(stamp);
    const fitting = [...this.#names].filter(([tag]) => mayBeOfWriter(stamp, tag));
    const [name, other] = new Set(fitting.map(([, each]) => each));
    return mark.by === undefined && other === undefined ? { ...mark, by: name } : mark;
  }

  /** Asks the writers of at most `endingsToldMax` stamps for their causes. */
  async causesOf(stamps: readonly Stamp[]): Promise<Cause[]> {
    const isWriter = ({ tag }: Peer) => stamps.some((stamp) => stamp.tag === tag);
    const answers = this.#driver.replica.peers.up().some(isWriter)
      ? [...(await askPeers(this.#driver, Topic.causes, stamps, listOf(isText), isWriter))]
      : [];
    return stamps.map((stamp, at) => {
      const [, told] = answers.find(([{ tag }]) => tag === stamp.tag) ?? [];
      return causes.find((cause) => cause === told?.[at]) ?? this.#ownCauseOf(stamp);
    });
  }

  #ownCauseOf({ time, tag }: Stamp): Cause {
    const isOwn = tag === this.#tag && Number.isFinite(time);
    return isOwn ? this.#driver.replica.writer.causes.of(time) : "unknown";
  }

  #met({ name, boot }: Pick<PeerName, "name" | "boot">): void {
    this.#names.set(tagOf(boot), name);
  }

  /** Every peer gets every answer, so only one peer is asked for its names. */
  async #inherit(): Promise<void> {
    const { replica } = this.#driver;
    if (this.#isInheriting || replica.state !== "ready") return;
    for (let tries = 0; tries < limits.writersAskedTriesMax; tries++) {
      const [eldest] = [...replica.peers.up()].sort((one, other) =>
        one.boot < other.boot ? -1 : 1,
      );
      this.#isInheriting = eldest !== undefined;
      if (eldest === undefined) return;
      const isEldest = (peer: Peer) => peer === eldest;
      const answers = await askPeers(
        this.#driver,
        Topic.writers,
        eldest.tag,
        listOf(isWriterName),
        isEldest,
      );
      const told = answers.get(eldest);
      if (told !== undefined) return this.#learn(told);
    }
    // The next peer that comes up is a reason to try again.
    this.#isInheriting = false;
  }

  /** `told` lists tags with their names, the oldest first. Those of running boots are kept longest. */
  #learn(told: readonly WriterName[]): void {
    for (const [tag, name] of told)
      this.#names.set(tag, name.slice(0, protocolLimits.nodeNameBytesMax));
    for (const node of [...this.#driver.replica.peers.up(), this.#self]) this.#met(node);
  }
}

type WriterName = readonly [tag: number, name: string];

function isWriterName(told: unknown): told is WriterName {
  return Array.isArray(told) && isNumber(told[0]) && isText(told[1]);
}
