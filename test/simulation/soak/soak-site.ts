import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import type { Prng } from "../../../src/base/prng.ts";
import type { RedisReply } from "../../support/redis/redis-replies.ts";
import type { SoakHost } from "./soak-host.ts";

/** The requests of so long are sent together, which makes days of virtual time affordable. */
export const stepMs = 10_000;

/**
 * What happens in one step. A new session brings two names, its own and its lock's, so these are 232
 * new names, or two million a day. Those without a TTL are enough to pass `sessions.tombstonesMax`.
 */
const perStep = {
  crawls: 20,
  visitors: 10,
  logins: 10,
  logouts: 5,
  views: 10,
  limits: 20,
  pagesWithTtl: 22,
  pagesWithoutTtl: 110,
};
/** The most recent visitors are active, and each one comes back well within its session's TTL. */
const activeMax = 100;

/** A command, and the reply that it must get. */
export type Step = readonly [expected: RedisReply, ...command: string[]];

const sessionKey = (id: string) => `PHPREDIS_SESSION:${id}`;
const contentOf = (id: string) => id.repeat(16);
/** A lease takes most of the test's time and leaves nothing behind, so only one lock in 32 has NX. */
function lock(id: string): Step {
  return ["+OK", "SET", `${sessionKey(id)}_LOCK`, id, "EX", "30", ...(id < "08" ? ["NX"] : [])];
}
const unlock = (id: string): Step => [":1", "DEL", `${sessionKey(id)}_LOCK`];
const read = (id: string): Step => [contentOf(id), "GET", sessionKey(id)];

export async function expectReplies(host: SoakHost, steps: readonly Step[]): Promise<void> {
  const replies = await host.send(steps.map(([, ...command]) => command));
  for (const [at, [expected, ...command]] of steps.entries()) {
    if (replies[at] !== expected) assert.fail(`${command.slice(0, 2)}: ${replies[at]}`);
  }
}

/** An ordinary PHP site behind round robin, which checks every reply. */
export class SoakSite {
  commands = 0;
  /** A sample of the sessions that have ended, and the cache keys that were deleted last. */
  readonly #ended: string[] = [];
  #pages: string[] = [];
  #active: string[] = [];
  #names = 0;
  #turn = 0;
  readonly #prng: Prng;
  readonly #ttl: string;

  constructor(prng: Prng, sessionSeconds: number) {
    this.#prng = prng;
    this.#ttl = `${sessionSeconds}`;
  }

  async step(hosts: readonly SoakHost[]): Promise<void> {
    const steps = [...this.#sessions(), ...this.#limiter(), ...this.#cache()];
    this.commands += steps.length;
    await expectReplies(hosts[this.#turn++ % hosts.length] as SoakHost, steps);
  }

  /** Active users are logged in, and nobody who has logged out is. */
  checkUsers(host: SoakHost): Promise<void> {
    const ended = this.#ended.map((id): Step => [null, "GET", sessionKey(id)]);
    return expectReplies(host, [...this.#active.map(read), ...ended]);
  }

  /** Names that were deleted at different times in the past. */
  oldNames(count: number): string[] {
    return Array.from(
      { length: count },
      (_, at) => `page:${Math.floor((this.#names * at) / count)}`,
    );
  }

  #sessions(): Step[] {
    const save = (id: string): Step => ["+OK", "SETEX", sessionKey(id), this.#ttl, contentOf(id)];
    const create = (id: string) => [lock(id), save(id), unlock(id)];
    const end = (id: string): Step[] => {
      if (this.#prng.chance(0.01)) this.#ended.push(id);
      return [lock(id), read(id), [":1", "DEL", sessionKey(id)], unlock(id)];
    };
    const view = (id: string): Step[] => [
      lock(id),
      read(id),
      [":1", "EXPIRE", sessionKey(id), this.#ttl],
      unlock(id),
    ];
    const next = (count: number) => this.#active.splice(0, count);
    const ending = next(perStep.logins + perStep.logouts);
    const viewing = next(perStep.views);
    const fresh = this.#newIds(perStep.visitors + perStep.logins);
    this.#active = [...this.#active, ...viewing, ...fresh].slice(-activeMax);
    const created = [...fresh, ...this.#newIds(perStep.crawls)];
    return [...ending.flatMap(end), ...viewing.flatMap(view), ...created.flatMap(create)];
  }

  #limiter(): Step[] {
    const ids = this.#newIds(perStep.limits);
    const opened = ids.map((id): Step => ["+OK", "SETEX", `limit:${id}`, "60", "1"]);
    // Many limiters set the TTL with a second command.
    const counted: Step[] = [
      [":1", "INCR", `hits:${ids[0]}`],
      [":1", "EXPIRE", `hits:${ids[0]}`, "60"],
    ];
    return [...opened, [":2", "INCR", `limit:${ids[0]}`], ...counted];
  }

  #cache(): Step[] {
    const old = this.#pages;
    const count = perStep.pagesWithTtl + perStep.pagesWithoutTtl;
    this.#pages = Array.from({ length: count }, () => `page:${this.#names++}`);
    const lasting = this.#pages.slice(perStep.pagesWithTtl);
    const expiring = this.#pages.slice(0, perStep.pagesWithTtl);
    const steps = expiring.map((key): Step => ["+OK", "SETEX", key, this.#ttl, key]);
    steps.push(["+OK", "MSET", ...lasting.flatMap((key) => [key, key])]);
    if (old.length > 0) steps.push([`:${old.length}`, "DEL", ...old]);
    return steps;
  }

  #newIds(count: number): string[] {
    const id = () => createHash("md5").update(`${this.#prng.uint53()}`).digest("hex");
    return Array.from({ length: count }, id);
  }
}
