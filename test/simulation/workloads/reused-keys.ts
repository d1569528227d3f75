import type { Prng } from "../../../src/base/prng.ts";
import { hasLife } from "../../../src/session/record.ts";
import type { Stamp } from "../../../src/session/stamp.ts";
import type { Excuse } from "../judges/excuses.ts";
import type { Answered } from "../judges/in-reach.ts";
import { integer, oneOf, prngFor } from "../world/chance.ts";
import { type KeyType, keyTypes, reusedPrefix } from "../world/key-kinds.ts";
import type { Request } from "../world/request.ts";
import type { SimNode } from "../world/sim-node.ts";
import type { Apps } from "./apps.ts";

/** One life of a key, from its create to its deletion or expiry. */
interface Round {
  readonly id: string;
  readonly type: KeyType;
  /** The rounds of one id count down to 0. Each value has this number in it. */
  readonly number: number;
  /** 0: the key does not expire, and is deleted. */
  readonly ttlMs: number;
  /** When the first round of this id began. */
  readonly beganMs: number;
  createStamp?: Stamp | undefined;
  createdMs?: number;
  /** The answered deletion of this life, or its last write if it expires. */
  end?: Answered;
  /** False once a request has failed or was excused, so that the key's state is unknown. */
  isCertain: boolean;
}

/** How often, and how many times, the second client looks for the new key. */
const lookMs = 0.3;
const looksMax = 6;
const ttlMs = 1_000;
/** Clocks may differ by this much, so nobody can tell whether a key has expired so near its end. */
const expiryMarginMs = 500;

/**
 * Apps that use an id again after its deletion or expiry. One client creates the key. A second client
 * changes the key as soon as some node shows it, which may be before the create is answered. Once that
 * change is answered, each node has to show the change, and a deletion on any node has to hold.
 */
export class ReusedKeys {
  readonly #apps: Apps;
  readonly #prng: Prng;
  #count = 0;

  constructor(apps: Apps, seed: number) {
    this.#apps = apps;
    this.#prng = prngFor(seed, "reused keys");
  }

  addApp(): void {
    this.#apps.afterThinking(() => {
      const type = oneOf(this.#prng, keyTypes);
      const id = `${reusedPrefix}${type.name}-${this.#count++}`;
      this.#begin({ id, type, number: integer(this.#prng, 1, 8), beganMs: this.#apps.nowMs });
    });
  }

  #begin(key: Pick<Round, "id" | "type" | "number" | "beganMs" | "end">): void {
    const { id, type, number, beganMs, end } = key;
    const lasts = this.#prng.chance(0.2) ? ttlMs : 0;
    const round: Round = { id, type, number, beganMs, ttlMs: lasts, isCertain: true };
    const done = afterAll(2, () => this.#next(round));
    const create = (request: Request) => {
      round.isCertain &&= this.#check(round, request, undefined, end);
      if (!round.isCertain) return;
      round.createdMs = this.#apps.nowMs;
      type.create(request.life.service, id, `${number}-first`, round.ttlMs);
      round.createStamp = request.life.replica.store.peek(id)?.life.stamp;
    };
    this.#send(round, this.#apps.anyNode(), this.#prng.chance(0.2), create, done);
    this.#change(round, looksMax, done);
  }

  #next(round: Round): void {
    const apps = this.#apps;
    if (!round.isCertain || round.number === 0) return void this.addApp();
    apps.after(round.ttlMs && round.ttlMs + expiryMarginMs, () =>
      apps.afterThinking(() => this.#begin({ ...round, number: round.number - 1 })),
    );
  }

  #change(round: Round, looksLeft: number, done: () => void): void {
    const { id, type, number } = round;
    const value = `${number}-second`;
    let written: Pick<Answered, "writer" | "writtenMs"> | undefined;
    const change = ({ node, life }: Request) => {
      if (type.read(life.service, id) !== `${number}-first`) return;
      written = { writer: node, writtenMs: this.#apps.nowMs };
      type.change(life.service, id, value);
    };
    const then = () => {
      if (!round.isCertain) done();
      else if (written !== undefined) {
        const isAt = (node: SimNode) => this.#held(node, round) === value;
        const answered = { ...written, isAt, holders: this.#apps.reach.holdersOf(isAt) };
        this.#readEverywhere(round, value, answered, () => this.#end(round, value, answered, done));
      } else if (looksLeft > 0) this.#change(round, looksLeft - 1, done);
      else {
        round.isCertain = false;
        done();
      }
    };
    const isConditional = this.#prng.chance(0.1);
    this.#apps.after(lookMs * 2 ** (looksMax - looksLeft), () =>
      this.#send(round, this.#apps.anyNode(), isConditional, change, then),
    );
  }

  #end(round: Round, value: string, change: Answered, done: () => void): void {
    if (round.ttlMs > 0) {
      // A node that has missed this life still shows an earlier one when this one has expired.
      const isAt = ({ life }: SimNode) => {
        const record = life?.replica.store.peek(round.id);
        if (record === undefined || !hasLife(record)) return true;
        return record.life.stamp.time >= (round.createStamp?.time ?? 0);
      };
      round.end = { ...change, isAt };
    }
    if (round.ttlMs > 0 || !round.isCertain) return void done();
    let written: Pick<Answered, "writer" | "writtenMs"> | undefined;
    const destroy = (request: Request) => {
      round.isCertain &&= this.#check(round, request, value, change);
      if (!round.isCertain) return;
      written = { writer: request.node, writtenMs: this.#apps.nowMs };
      round.type.destroy(request.life.service, round.id);
    };
    this.#send(round, this.#apps.anyNode(), this.#prng.chance(0.2), destroy, () => {
      if (!round.isCertain || written === undefined) return void done();
      const isAt = ({ life }: SimNode) => {
        const record = life?.replica.store.peek(round.id);
        if (record === undefined || !hasLife(record) || record.life.alive) return false;
        return record.life.stamp.time > (round.createStamp?.time ?? 0);
      };
      round.end = { ...written, isAt, holders: this.#apps.reach.holdersOf(isAt) };
      this.#readEverywhere(round, undefined, round.end, done);
    });
  }

  #readEverywhere(round: Round, value: string | undefined, write: Answered, done: () => void) {
    const nodes = this.#apps.nodes.filter((node) => node.serving && !node.paused);
    const answered = afterAll(nodes.length + 1, done);
    const read = (request: Request) => {
      round.isCertain &&= this.#check(round, request, value, write);
    };
    for (const node of nodes) this.#send(round, node, false, read, answered);
    answered();
  }

  #send(
    round: Round,
    node: SimNode | undefined,
    isConditional: boolean,
    command: (request: Request) => void,
    done: () => void,
  ): void {
    const request = this.#apps.request(node, (reply) => {
      round.isCertain &&= reply === "done";
      done();
    });
    if (request === undefined) {
      round.isCertain = false;
      return void done();
    }
    const run = () => {
      // The sockets refuse a write for which the backlog has no room.
      if (request.life.service.backing?.refuses(false)) round.isCertain = false;
      else command(request);
    };
    if (isConditional) request.conditional([round.id], run);
    else request.plain(round.id, run);
  }

  #held({ life }: SimNode, { id, type }: Round): string | undefined {
    return life && type.read(life.service, id);
  }

  /** Returns whether the node shows the value, which is that of the answered write. */
  #check(round: Round, request: Request, value: string | undefined, write: Answered | undefined) {
    const { nowMs, tally } = this.#apps;
    const { node, sentMs } = request;
    const shown = this.#held(node, round);
    if (shown === value) {
      tally.count("reuses");
      return true;
    }
    const mayHaveExpired =
      round.ttlMs > 0 && nowMs > (round.createdMs ?? nowMs) + round.ttlMs - expiryMarginMs;
    if (mayHaveExpired && shown === undefined) return false;
    const fact = () =>
      `${node.label} shows ${shown} of ${round.id} at ${nowMs} ms, asked at ${sentMs} ms; ` +
      `${write?.writer.label} wrote ${value} at ${write?.writtenMs} ms`;
    tally.failed("reuses", this.#excuse(round, request, write), "reused-ids-show-writes", fact);
    return false;
  }

  #excuse(round: Round, { node, sentMs }: Request, write?: Answered): Excuse | undefined {
    const { reach, rolledBackMs } = this.#apps;
    if (rolledBackMs >= round.beganMs) return "store-loss";
    if (write === undefined || write.isAt(node)) return undefined;
    return reach.excuseMiss(node, write, sentMs);
  }
}

function afterAll(count: number, done: () => void): () => void {
  let open = count;
  return () => void (--open === 0 && done());
}
