/** Browsers whose users log in, browse and log out, and who keep trying their ended cookies. */
import { setTimeout as pause } from "node:timers/promises";
import type { Prng } from "../../../src/base/prng.ts";
import { eventually } from "../../support/until.ts";
import { User } from "./server-site.ts";

/** Half of the users stay. The others log out after this many pages, on average. */
const pagesPerLogin = 8;
const endedMax = 20;

export interface Harm {
  readonly what: "logged out" | "logged in again";
  /** When the login or logout that it undoes was answered. */
  readonly changedMs: number;
}

interface Visitor {
  readonly user: User;
  changedMs: number | undefined;
  /** How many of its requests were answered. */
  answers: number;
}

const noFigures = () => ({ requests: 0, logouts: 0, failed: 0, writesLost: 0, slowestMs: 0 });

export class Crowd {
  readonly #site: { readonly directory: string };
  readonly #prng: Prng;
  readonly #present = new Set<Visitor>();
  readonly #ended = new Set<Visitor>();
  readonly #loops: Promise<void>[];
  readonly #harms: Harm[] = [];
  #figures = noFigures();
  #isOver = false;

  constructor(site: { readonly directory: string }, prng: Prng, browserCount = 20) {
    this.#site = site;
    this.#prng = prng;
    this.#loops = Array.from({ length: browserCount }, (_, at) => this.#browse(at % 2 === 0));
    this.#loops.push(this.#tryEnded(1_400 / browserCount));
  }

  /** Resolves when each session has been tried as often as there are servers, or has ended. */
  async tryAll(servers: number): Promise<void> {
    const goals = [...this.#present, ...this.#ended].map((each) => ({
      each,
      goal: each.answers + servers,
    }));
    const isKnown = (each: Visitor) => this.#present.has(each) || this.#ended.has(each);
    await eventually(
      () => goals.every(({ each, goal }) => each.answers >= goal || !isKnown(each)),
      "all users are served",
    );
  }

  /** Resolves when one more user has logged out. */
  async nextLogout(): Promise<void> {
    const known = new Set(this.#ended);
    await eventually(() => [...this.#ended].some((each) => !known.has(each)), "a user logs out");
  }

  /** Returns what has happened since the last call. */
  report(): { harms: Harm[]; figures: ReturnType<typeof noFigures> } {
    const figures = this.#figures;
    this.#figures = noFigures();
    return { harms: this.#harms.splice(0), figures };
  }

  /**
   * Adds users who log in and come back once, up to `awayMsMax` later. A third of them then log out,
   * and their cookie is tried after another such time.
   */
  addOccasionalUsers(perSecond: number, awayMsMax: number): void {
    const arrive = async () => {
      while (!this.#isOver) {
        await pause((2_000 * this.#prng.fraction()) / perSecond);
        void this.#comeTwice(awayMsMax);
      }
    };
    this.#loops.push(arrive());
  }

  async end(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#loops);
  }

  async #browse(stays: boolean): Promise<void> {
    while (!this.#isOver) {
      const visitor = this.#newVisitor();
      this.#present.add(visitor);
      do {
        await pause(500 + 1_000 * this.#prng.fraction());
        await this.#visit(visitor);
      } while (!this.#isOver && (stays || !this.#prng.chance(1 / pagesPerLogin)));
      const isEnded = await this.#logOut(visitor);
      this.#present.delete(visitor);
      if (!isEnded) continue;
      this.#ended.add(visitor);
      for (const old of [...this.#ended].slice(0, -endedMax)) this.#ended.delete(old);
    }
  }

  async #comeTwice(awayMsMax: number): Promise<void> {
    const isBack = async () => {
      await pause(awayMsMax * this.#prng.fraction(), undefined, { ref: false });
      return !this.#isOver;
    };
    const visitor = this.#newVisitor();
    await this.#visit(visitor);
    if (!(await isBack())) return;
    await this.#visit(visitor);
    const isEnded = this.#prng.chance(1 / 3) && (await this.#logOut(visitor));
    if (isEnded && (await isBack())) await this.#peek(visitor);
  }

  #newVisitor(): Visitor {
    return { user: new User(this.#site), changedMs: undefined, answers: 0 };
  }

  async #timed(page: Promise<string>): Promise<string> {
    const beganMs = Date.now();
    const outcome = await page.catch(String);
    this.#figures.requests++;
    this.#figures.slowestMs = Math.max(this.#figures.slowestMs, Date.now() - beganMs);
    return outcome;
  }

  async #visit(visitor: Visitor): Promise<void> {
    const outcome = await this.#timed(
      visitor.user.visit(this.#prng.chance(1 / 3) ? "POST" : "GET"),
    );
    if (outcome === "logged out") {
      this.#harms.push({ what: outcome, changedMs: visitor.changedMs ?? 0 });
      visitor.changedMs = undefined;
    } else if (outcome === "write lost") this.#figures.writesLost++;
    else if (outcome !== "ok") return void this.#figures.failed++;
    visitor.changedMs ??= Date.now();
    visitor.answers++;
  }

  /** Returns whether a session has ended. After a logout that has failed, it may be in either state. */
  async #logOut(visitor: Visitor): Promise<boolean> {
    const page = await this.#timed(visitor.user.load("POST", "/?logout", true));
    if (page !== "bye") this.#figures.failed++;
    if (page !== "bye" || visitor.changedMs === undefined) return false;
    this.#figures.logouts++;
    visitor.changedMs = Date.now();
    return true;
  }

  async #peek(visitor: Visitor): Promise<void> {
    const page = await this.#timed(visitor.user.load("GET", "/?peek", true));
    if (page === "out") visitor.answers++;
    else if (page !== "in") this.#figures.failed++;
    if (page !== "in") return;
    this.#harms.push({ what: "logged in again", changedMs: visitor.changedMs ?? 0 });
    this.#ended.delete(visitor);
  }

  async #tryEnded(everyMs: number): Promise<void> {
    while (!this.#isOver) {
      for (const visitor of [...this.#ended])
        await Promise.all([this.#peek(visitor), pause(everyMs)]);
      await pause(everyMs);
    }
  }
}
