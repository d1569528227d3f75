/** Users who keep browsing behind our nginx file while the sidecars are restarted and killed. */
import { strict as assert } from "node:assert";
import type { TestContext } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { NginxProcess } from "../../support/processes/nginx-process.ts";
import type { AppSite, Supervisor, Way } from "./app-site.ts";
import { Visitor } from "./visitor.ts";

/** Loads a page or posts a form. It throws unless the user is logged in and has lost nothing. */
export type Click = (isPost: boolean) => Promise<void>;

/** An app that knows nothing of sidecars that restart. */
export interface FinishedApp {
  readonly way: Way;
  /** Builds the app, and returns what is missing on this machine, if anything is. */
  prepare(): string | undefined;
  /** Starts it on each server, and returns the ports. */
  start(site: AppSite): Promise<number[]>;
  /** `visitor` goes through the balancer, and `server` is the port of one app server. */
  logIn(visitor: Visitor, server: number): Promise<Click>;
}

export interface Plan {
  readonly rollingRestarts: number;
  /** The mean time between a response and the user's next request. */
  readonly thinkMs: number;
}

interface User {
  clicks: number;
  /** The kill has met the request that this user is waiting for. */
  isInFlight: boolean;
}

const userCount = 20;

class Crowd {
  readonly faults: string[] = [];
  readonly #users: User[] = [];
  readonly #loops: Promise<void>[] = [];
  readonly #thinkMs: number;
  #figures = { requests: 0, longestMs: 0, inFlight: 0, affected: 0 };
  #isKilling = false;
  #isOver = false;

  constructor(thinkMs: number) {
    this.#thinkMs = thinkMs;
  }

  async add(logIn: () => Promise<Click>): Promise<void> {
    const user = { clicks: 0, isInFlight: false };
    const loop = this.#browse(user, await logIn(), logIn);
    this.#loops.push(loop.catch((error) => void this.faults.push(`a new login failed: ${error}`)));
    this.#users.push(user);
  }

  /** Resolves when each user has had a whole GET and a whole POST. Throws at the first fault. */
  async goOn(): Promise<void> {
    const goals = this.#users.map(({ clicks }) => clicks + 3);
    const isBehind = ({ clicks }: User, index: number) => clicks < (goals[index] ?? 0);
    // nginx ends each request after a minute, so this wait ends too.
    while (this.faults.length === 0 && this.#users.some(isBehind)) await pause(10);
    assert.deepEqual(this.faults, []);
  }

  /** Excuses the requests that are under way at any moment of `kill`. */
  async during(kill: () => Promise<unknown>): Promise<void> {
    this.#isKilling = true;
    for (const user of this.#users) user.isInFlight = true;
    await kill();
    this.#isKilling = false;
  }

  /** Returns what has happened since the last call. */
  report(): string {
    const { requests, longestMs, inFlight, affected } = this.#figures;
    this.#figures = { requests: 0, longestMs: 0, inFlight: 0, affected: 0 };
    const excused = inFlight === 0 ? "" : `; ${affected} of ${inFlight} in flight were affected`;
    return `${requests} requests, the longest took ${Math.round(longestMs)} ms${excused}`;
  }

  async leave(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#loops);
  }

  async #browse(user: User, first: Click, logIn: () => Promise<Click>): Promise<void> {
    for (let click = first; !this.#isOver; user.clicks++) {
      await pause(2 * Math.random() * this.#thinkMs);
      const isPost = user.clicks % 2 === 1;
      user.isInFlight = this.#isKilling;
      let fault = await this.#try(click, isPost);
      if (user.isInFlight) {
        // Only the next page shows whether the request has lost its write or left its lock.
        fault ??= await this.#try(click, false);
        this.#figures.inFlight++;
        if (fault === undefined) continue;
        this.#figures.affected++;
        click = await logIn();
      } else if (fault !== undefined) return void this.faults.push(fault);
    }
  }

  async #try(click: Click, isPost: boolean): Promise<string | undefined> {
    const startMs = performance.now();
    const describe = (error: unknown) => `${isPost ? "POST" : "GET"}: ${error}`.slice(0, 400);
    const fault = await click(isPost).then(() => undefined, describe);
    this.#figures.requests++;
    this.#figures.longestMs = Math.max(this.#figures.longestMs, performance.now() - startMs);
    return fault;
  }
}

/** No request may fail in the rolling restarts, and after the kill only those that were in flight. */
export async function browseThroughRestarts(
  t: TestContext,
  site: AppSite,
  app: FinishedApp,
  { rollingRestarts, thinkMs }: Plan,
): Promise<void> {
  const ports = await app.start(site);
  const servers = ports.map((port) => `127.0.0.1:${port}`);
  const nginx = await NginxProcess.start("config/nginx-round-robin.conf", servers);
  t.after(() => nginx.close());
  const crowd = new Crowd(thinkMs);
  const phase = async (name: string, work: () => Promise<unknown>): Promise<void> => {
    await work();
    await crowd.goOn();
    t.diagnostic(`${name}: ${crowd.report()}`);
  };
  try {
    for (let user = 0; user < userCount; user++) {
      await crowd.add(() => app.logIn(new Visitor([nginx.port]), ports[user % 2] as number));
    }
    await crowd.goOn();
    crowd.report();
    await phase("undisturbed", async () => {});
    for (let round = 1; round <= rollingRestarts; round++) {
      await phase(`rolling restart ${round}`, async () => {
        for (const supervisor of site.supervisors) await supervisor.restart();
      });
    }
    await site.assertNothingRefused();
    await phase("kill -9", async () => {
      const victim = site.supervisors[0] as Supervisor;
      await crowd.during(() => victim.kill());
      await victim.recover();
    });
  } finally {
    await crowd.leave();
  }
  assert.deepEqual(crowd.faults, []);
}
