import { parseJson } from "../../../base/parse-json.ts";
import type { SessionService } from "../../service.ts";
import type { Connection } from "../../socket/connection.ts";
import { Glob } from "../keyspace/glob.ts";
import { limits } from "../limits.ts";

/** A subscriber queues messages until its turn. */
export interface Subscriber {
  /** Its subscriptions. Only `Channels` changes them. */
  readonly channels: Set<string>;
  readonly patterns: Set<string>;
  /** `pattern` is the matching pattern, or undefined for a subscription by name. */
  tell(pattern: string | undefined, channel: string, message: string): void;
}

type By = "channels" | "patterns";
type Subscriptions = Map<string, Set<Subscriber>>;

/** The subscriptions of all clients of this node. Names and messages are byte strings. */
export class Channels {
  /** The estimated memory of all subscriptions. */
  bytes = 0;
  readonly #by: Record<By, Subscriptions> = { channels: new Map(), patterns: new Map() };
  readonly #globs = new Map<string, Glob>();
  readonly #service: SessionService;
  readonly #isLocal: boolean;

  constructor({ service, isLocal = false }: { service: SessionService; isLocal?: boolean }) {
    this.#service = service;
    this.#isLocal = isLocal;
    service.subscribe((channel, message) => this.publish(rawOf(channel), rawOf(message)));
    service.answerWith((question) => packed(listIn(question).map(this.#countHere)));
  }

  /** Counts the subscribers of each channel on all nodes. */
  count(channels: readonly string[], done: (counts: readonly number[]) => void): void {
    this.#service.ask(packed(channels), (answers) => {
      const ofPeers = answers.map(listIn);
      const sum = (at: number) => ofPeers.reduce((all, counts) => all + countIn(counts[at]), 0);
      done(channels.map((channel, at) => this.#countHere(channel) + sum(at)));
    });
  }

  readonly #countHere = (channel: unknown): number =>
    (typeof channel === "string" && this.#by.channels.get(channel)?.size) || 0;

  subscribe(by: By, name: string, subscriber: Subscriber): void {
    if (subscriber[by].has(name)) return;
    subscriber[by].add(name);
    this.#by[by].getOrInsert(name, new Set()).add(subscriber);
    this.bytes += name.length + limits.redisNameBytes;
    if (by === "patterns") this.#globs.set(name, new Glob(name));
  }

  unsubscribe(by: By, name: string, subscriber: Subscriber): void {
    const subscribers = this.#by[by].get(name);
    if (!subscribers?.delete(subscriber)) return;
    subscriber[by].delete(name);
    this.bytes -= name.length + limits.redisNameBytes;
    if (subscribers.size > 0) return;
    this.#by[by].delete(name);
    if (by === "patterns") this.#globs.delete(name);
  }

  unsubscribeAll(subscriber: Subscriber): void {
    for (const name of subscriber.channels) this.unsubscribe("channels", name, subscriber);
    for (const name of subscriber.patterns) this.unsubscribe("patterns", name, subscriber);
  }

  /** Publishes on all nodes, and holds the reply until they have the message, as after a write. */
  broadcast(channel: string, message: string, publisher: Connection): number {
    const done = this.#isLocal ? undefined : publisher.holdReplies();
    this.#service.publish(Buffer.from(channel, "latin1"), Buffer.from(message, "latin1"), done);
    return this.publish(channel, message);
  }

  /** Delivers a message to the subscribers on this node, and returns their number. */
  publish(channel: string, message: string): number {
    let told = 0;
    for (const subscriber of this.#by.channels.get(channel) ?? []) {
      subscriber.tell(undefined, channel, message);
      told += 1;
    }
    for (const [pattern, glob] of this.#globs) {
      if (!glob.matches(channel)) continue;
      for (const subscriber of this.#by.patterns.get(pattern) ?? []) {
        subscriber.tell(pattern, channel, message);
        told += 1;
      }
    }
    return told;
  }
}

function rawOf({ buffer, byteOffset, length }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, length).toString("latin1");
}

function packed(list: readonly unknown[]): Uint8Array {
  return Buffer.from(JSON.stringify(list), "latin1");
}

/** A node without the Redis socket answers with nothing. */
function listIn(bytes: Uint8Array): unknown[] {
  const list = parseJson(rawOf(bytes));
  return Array.isArray(list) ? list : [];
}

function countIn(value: unknown): number {
  return typeof value === "number" && value === value >>> 0 ? value : 0;
}
