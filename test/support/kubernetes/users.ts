import { Agent, get, type IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import { setTimeout as pause } from "node:timers/promises";

interface User {
  cookie: string;
  isBusy: boolean;
  /** When the last request that succeeded was sent. */
  servedMs: number;
}

export const usersCount = 40;
const guestsCount = 10;

/**
 * Users of an app that counts visits, who stay logged in. Each of their requests has a new connection, so any pod
 * may get it. Guests log in and out meanwhile, over a connection that stays open, as a proxy's does.
 */
export class Users {
  tally = { loggedOut: new Set<User>(), logouts: 0, requests: 0, failures: [] as string[] };
  readonly #all: User[] = Array.from({ length: usersCount }, () => ({
    cookie: "",
    isBusy: false,
    servedMs: 0,
  }));
  readonly #ended = new Set<string>();
  readonly #proxy = new Agent({ keepAlive: true });
  #origin = "";
  #timer: NodeJS.Timeout | undefined;

  start(origin: string): void {
    let turn = 0;
    this.#origin = origin;
    this.#timer = setInterval(() => {
      const user = this.#all[turn++ % this.#all.length];
      if (user?.isBusy === false) void this.#visit(user);
    }, 125);
    void this.#comeAndGo();
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
    this.#proxy.destroy();
  }

  takeTally(): Users["tally"] {
    const { tally } = this;
    this.tally = { loggedOut: new Set(), logouts: 0, requests: 0, failures: [] };
    return tally;
  }

  areServedSince(sinceMs: number): boolean {
    return this.#all.every(({ servedMs }) => servedMs > sinceMs);
  }

  /** Tries the cookies of all logouts so far. An undone logout is counted once. */
  async countUndone(): Promise<number> {
    let count = 0;
    for (const cookie of [...this.#ended]) {
      const answer = await this.#request("/", cookie);
      if (answer === undefined || answer.page === "visit 1") continue;
      this.#ended.delete(cookie);
      count += 1;
    }
    return count;
  }

  async #comeAndGo(): Promise<void> {
    const guests: string[] = [];
    while (this.#timer !== undefined) {
      const login = await this.#request("/", "", this.#proxy);
      if (login !== undefined) guests.push(login.cookie);
      const cookie = guests.length > guestsCount ? guests.shift() : undefined;
      if (cookie !== undefined && (await this.#request("/logout", cookie, this.#proxy))) {
        this.#ended.add(cookie);
        this.tally.logouts += 1;
      }
      await pause(1_000);
    }
  }

  async #visit(user: User): Promise<void> {
    const sentMs = performance.now();
    user.isBusy = true;
    const answer = await this.#request("/", user.cookie);
    user.isBusy = false;
    if (answer === undefined) return;
    if (answer.page === "visit 1" && user.cookie !== "") this.tally.loggedOut.add(user);
    user.cookie = answer.cookie;
    user.servedMs = sentMs;
  }

  /** Resolves with undefined if the request fails. */
  async #request(
    path: string,
    cookie: string,
    agent: Agent | false = false,
  ): Promise<{ page: string; cookie: string } | undefined> {
    const options = { agent, headers: { cookie }, signal: AbortSignal.timeout(15_000) };
    try {
      const response = await new Promise<IncomingMessage>((resolve, reject) => {
        get(this.#origin + path, options, resolve).on("error", reject);
      });
      const page = await text(response);
      if (!/^(?:visit \d+|bye)$/.test(page)) throw new Error(`status ${response.statusCode}`);
      return { page, cookie: response.headers["set-cookie"]?.[0]?.split(";")[0] ?? cookie };
    } catch (error) {
      this.tally.failures.push((error as Error).message);
      return undefined;
    } finally {
      this.tally.requests += 1;
    }
  }
}
