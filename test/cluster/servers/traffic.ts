/** Twenty users who each load a page per second, every third by POST, and judge what they get. */
import { setTimeout as pause } from "node:timers/promises";
import type { Audience } from "./mishaps.ts";
import { type ServerSite, User } from "./server-site.ts";

const userCount = 20;
const failoverMsMax = 10_000;

interface Browser {
  readonly user: User;
  visits: number;
  /** What the present request has met. */
  met: Set<"planned" | "sudden">;
  /** Only the next page shows whether a request has lost its write or left its lock. */
  isHurt: boolean;
}

const noFigures = () => ({ requests: 0, failedPosts: 0, harmedInFlight: 0, slowestGetMs: 0 });

export class Traffic implements Audience {
  readonly #browsers: Browser[] = [];
  readonly #loops: Promise<void>[] = [];
  readonly #faults: string[] = [];
  readonly #present: Browser["met"] = new Set();
  #figures = noFigures();
  #isOver = false;

  async start(site: ServerSite): Promise<void> {
    while (this.#browsers.length < userCount) {
      const user = await User.logIn(site);
      this.#browsers.push({ user, visits: this.#browsers.length, met: new Set(), isHurt: false });
    }
    this.#loops.push(...this.#browsers.map((browser) => this.#loop(browser)));
  }

  planned(work: () => Promise<unknown>): Promise<void> {
    return this.#during("planned", () => work().then(() => this.browse()));
  }

  sudden(work: () => Promise<unknown>): Promise<void> {
    return this.#during("sudden", work);
  }

  /** nginx ends each request after a minute per server, so this wait ends too. */
  async browse(): Promise<void> {
    const goals = this.#browsers.map(({ visits }) => visits + 4);
    while (this.#browsers.some(({ visits }, at) => visits < (goals[at] ?? 0))) await pause(50);
  }

  /** Returns what has happened since the last call. */
  report(): { faults: string[]; figures: string } {
    const figures = JSON.stringify(this.#figures);
    this.#figures = noFigures();
    return { faults: this.#faults.splice(0), figures };
  }

  async end(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#loops);
  }

  async #during(kind: "planned" | "sudden", work: () => Promise<unknown>): Promise<void> {
    this.#present.add(kind);
    for (const { met } of this.#browsers) met.add(kind);
    await work().finally(() => this.#present.delete(kind));
  }

  async #loop(browser: Browser): Promise<void> {
    for (; !this.#isOver; browser.visits++) {
      await pause(500 + 1_000 * Math.random());
      const method = browser.visits % 3 === 0 ? "POST" : "GET";
      const beganMs = performance.now();
      browser.met = new Set(this.#present);
      const outcome = await browser.user.visit(method);
      const ms = Math.round(performance.now() - beganMs);
      if (!this.#accepts(browser, method, outcome, ms))
        this.#faults.push(`${new Date().toISOString()} ${method}: ${outcome} after ${ms} ms`);
    }
  }

  #accepts(browser: Browser, method: string, outcome: string, ms: number): boolean {
    const figures = this.#figures;
    const isRefused = /^50[23]$/.test(outcome);
    const isExcused = browser.isHurt || browser.met.has("sudden");
    browser.isHurt = browser.met.has("sudden") || (browser.isHurt && isRefused);
    figures.requests++;
    if (outcome === "logged out") return false;
    if (isExcused && (outcome !== "ok" || ms > failoverMsMax)) {
      figures.harmedInFlight++;
      return true;
    }
    if (method === "GET") figures.slowestGetMs = Math.max(figures.slowestGetMs, ms);
    else if (outcome !== "ok") figures.failedPosts++;
    const mayFail = method === "POST" && isRefused && !browser.met.has("planned");
    return (outcome === "ok" || mayFail) && ms <= failoverMsMax;
  }
}
