import { parseJson } from "../../../base/parse-json.ts";
import type { SessionService } from "../../service.ts";
import type { Connection } from "../../socket/connection.ts";
import { Glob } from "../keyspace/glob.ts";
import { limits } from "../limits.ts";

/** A subscriber queues messages until its turn. */
export interface Subscriber {
  /** `pattern` is the matching pattern, or undefined for a subscription by name. */
  tell(pattern: string | undefined, channel: string, message: string): void;
}

type Subscriptions = Map<string, Set<Subscriber>>;

/** The subscriptions of all clients of this node. Names and messages are byte strings. */
export class Channels {
  /** The estimated memory of all subscriptions. */
  bytes = 0;
  readonly #byName: Subscriptions = new Map();
  readonly #byPattern: Subscriptions = new Map();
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
    (typeof channel === "string" && this.#byName.get(channel)?.size) || 0;

  subscribe(channel: string, subscriber: Subscriber): void {
    this.bytes += add(this.#byName, channel, subscriber);
  }

  unsubscribe(channel: string, subscriber: Subscriber): void {
    this.bytes -= remove(this.#byName, channel, subscriber);
  }

  subscribePattern(pattern: string, subscriber: Subscriber): void {
    this.#globs.set(pattern, new Glob(pattern));
    this.bytes += add(this.#byPattern, pattern, subscriber);
  }

  unsubscribePattern(pattern: string, subscriber: Subscriber): void {
    this.bytes -= remove(this.#byPattern, pattern, subscriber);
    if (!this.#byPattern.has(pattern)) this.#globs.delete(pattern);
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
    for (const subscriber of this.#byName.get(channel) ?? []) {
      subscriber.tell(undefined, channel, message);
      told += 1;
    }
    for (const [pattern, glob] of this.#globs) {
      if (!glob.matches(channel)) continue;
      for (const subscriber of this.#byPattern.get(pattern) ?? []) {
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

/** This and `remove` return the bytes that have come or gone. */
function add(all: Subscriptions, name: string, subscriber: Subscriber): number {
  const some = all.getOrInsert(name, new Set());
  if (some.has(subscriber)) return 0;
  some.add(subscriber);
  return name.length + limits.redisNameBytes;
}

function remove(all: Subscriptions, name: string, subscriber: Subscriber): number {
  const some = all.get(name);
  if (!some?.delete(subscriber)) return 0;
  if (some.size === 0) all.delete(name);
  return name.length + limits.redisNameBytes;
}
