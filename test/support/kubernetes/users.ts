import { get, type IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";

interface User {
  cookie: string;
  isBusy: boolean;
  /** When the last request that succeeded was sent. */
  servedMs: number;
}

/** Forty users of the README's app. Each request has a new connection, so any pod may get it. */
export class Users {
  tally = { loggedOut: new Set<User>(), requests: 0, failures: [] as string[] };
  readonly #all: User[] = Array.from({ length: 40 }, () => ({
    cookie: "",
    isBusy: false,
    servedMs: 0,
  }));
  #timer: NodeJS.Timeout | undefined;

  start(host: string): void {
    let turn = 0;
    this.#timer = setInterval(() => {
      const user = this.#all[turn++ % this.#all.length];
      if (user?.isBusy === false) void this.#visit(host, user);
    }, 125);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  takeTally(): Users["tally"] {
    const { tally } = this;
    this.tally = { loggedOut: new Set(), requests: 0, failures: [] };
    return tally;
  }

  areServedSince(sinceMs: number): boolean {
    return this.#all.every(({ servedMs }) => servedMs > sinceMs);
  }

  async #visit(host: string, user: User): Promise<void> {
    const sentMs = performance.now();
    const options = { host, agent: false, headers: { cookie: user.cookie } };
    user.isBusy = true;
    try {
      const response = await new Promise<IncomingMessage>((resolve, reject) => {
        get({ ...options, signal: AbortSignal.timeout(15_000) }, resolve).on("error", reject);
      });
      const page = await text(response);
      if (!page.startsWith("visit ")) throw new Error(`status ${response.statusCode}`);
      if (page === "visit 1" && user.cookie !== "") this.tally.loggedOut.add(user);
      user.cookie = response.headers["set-cookie"]?.[0]?.split(";")[0] ?? user.cookie;
      user.servedMs = sentMs;
    } catch (error) {
      this.tally.failures.push((error as Error).message);
    }
    this.tally.requests += 1;
    user.isBusy = false;
  }
}
