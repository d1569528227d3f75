import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { type Calls, claims, type Request } from "./calls.ts";
import type { Operation } from "./history.ts";

/** Keys change after so many uses, which keeps their histories short enough to check and to read. */
const usesPerKey = 24;
const writesPerSession = 5;

interface Session {
  readonly user: string;
  number: number;
  writes: number;
  isWriting: boolean;
}

/** Returns the reply; undefined: there is none. */
type Ask = (kind: Request["kind"], key: string, value?: string) => Promise<string | undefined>;

interface App {
  readonly node: string;
  readonly history: Operation[];
  /** What it was told since the last `recount`. */
  answers: Operation[];
  connect(): Promise<Calls | undefined>;
  round(ask: Ask): Promise<void>;
}

function claimOf(number: number) {
  const types = Object.keys(claims);
  return { key: `${types[number % types.length]} ${number}`, isAdded: false, adding: 0 };
}

/** Apps on all nodes that contend for the same few keys, and record what they are told. */
export class Workload {
  readonly conditional: Operation[] = [];
  readonly plain: Operation[] = [];
  readonly #apps: App[] = [];
  readonly #runs: Promise<void>[] = [];
  #isStopped = false;
  #failure: unknown;
  #rounds = 0;
  #codes = 0;
  #code: string | undefined;
  #claims = 0;
  #contested = claimOf(0);
  #visits = 0;
  /** A frozen app keeps one of them from being written. */
  readonly #sessions: readonly Session[] = ["ada", "grace"].map((user) => ({
    user,
    number: 1,
    writes: 0,
    isWriting: false,
  }));

  /** Starts the apps of one node. They use it whenever it listens, even before it is ready. */
  add(node: string, connect: () => Promise<Calls | undefined>): void {
    this.#start({
      node,
      connect,
      answers: [],
      history: this.conditional,
      round: (ask) => this.#contend(ask),
    });
    this.#start({
      node,
      connect,
      answers: [],
      history: this.plain,
      round: (ask) => this.#visit(ask),
    });
  }

  /** How many answers that count the node has given to the app that has got the fewest. */
  answersOf(node: string, counts: (answer: Operation) => boolean): number {
    assert.ifError(this.#failure);
    const apps = this.#apps.filter((app) => app.node === node);
    return Math.min(...apps.map(({ answers }) => answers.filter(counts).length));
  }

  /** Counts answers from 0 again. */
  recount(): void {
    for (const app of this.#apps) app.answers = [];
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#runs);
    assert.ifError(this.#failure);
  }

  #start(app: App): void {
    this.#apps.push(app);
    const keepFailure = (error: unknown) => {
      this.#failure ??= error;
    };
    this.#runs.push(this.#run(app).catch(keepFailure));
  }

  async #run(app: App): Promise<void> {
    const { node, connect, history, round } = app;
    let calls: Calls | undefined;
    const ask: Ask = async (kind, key, value = "") => {
      if (calls === undefined) return undefined;
      const callMs = performance.now();
      const outcome = await calls.run({ key, kind, value });
      if (outcome === "refused") return undefined;
      const reply = outcome === "uncertain" ? undefined : { ...outcome, atMs: performance.now() };
      const operation = { key, node, kind, value, callMs, reply };
      history.push(operation);
      if (reply !== undefined) {
        app.answers.push(operation);
        return reply.value;
      }
      await calls.close();
      calls = undefined;
      return undefined;
    };
    while (!this.#isStopped) {
      calls ??= await connect();
      if (calls !== undefined) await round(ask);
      // This limits the rate, so that a starting sidecar gets its share of the processor.
      await pause(calls === undefined ? 50 : 10);
    }
    await calls?.close();
  }

  async #contend(ask: Ask): Promise<void> {
    const token = String(++this.#rounds);
    const number = Math.floor(this.#rounds / usesPerKey);
    const lock = `lock-${number}`;
    const isHeld = (await ask("lock", lock, token)) === "true";
    await ask("increment", `counter-${number}`);
    if (isHeld) await ask("unlock", lock, token);
    await this.#claim(ask);
    await this.#race(ask, number, token);
    if (this.#code !== undefined && (await ask("take", this.#code)) !== "") return;
    // A take that finds nothing is a read, so others learn of a code only when it has been answered.
    const code = `code-${++this.#codes}`;
    if (await ask("set", code, token)) this.#code = code;
  }

  /**
   * Apps race to add a member, and later to remove it. A count of 0 is a read, so nobody removes a
   * member while it is being added.
   */
  async #claim(ask: Ask): Promise<void> {
    const claim = this.#contested;
    const isAdding = !claim.isAdded;
    if (!isAdding && claim.adding > 0) return;
    if (isAdding) claim.adding += 1;
    const reply = await ask(isAdding ? "add" : "remove", claim.key);
    if (isAdding) claim.adding -= 1;
    if (isAdding && reply !== undefined) claim.isAdded = true;
    else if (claim === this.#contested) this.#contested = claimOf(++this.#claims);
  }

  /** Apps increment a string or a field of a hash, while others set it by a plain write. */
  async #race(ask: Ask, number: number, token: string): Promise<void> {
    const key = `${number % 2 === 0 ? "gauge" : "field"}-${number}`;
    if (await ask("increment", key)) await ask("reset", key, `${token}000`);
  }

  /** Reads a session, and writes it unless another app does. */
  async #visit(ask: Ask): Promise<void> {
    const session = this.#sessions[this.#visits++ % this.#sessions.length] as Session;
    const keyOf = (number: number) => `sess:${session.user}-${number}`;
    // Between two sessions, the last one shows whether its logout holds.
    await ask("get", keyOf(session.writes === 0 ? session.number - 1 : session.number));
    if (session.isWriting) return;
    session.isWriting = true;
    const key = keyOf(session.number);
    const isLast = session.writes === writesPerSession;
    const reply = await (isLast ? ask("delete", key) : ask("set", key, `${session.writes + 1}`));
    session.isWriting = false;
    session.writes += 1;
    // An uncertain write might overtake the next one.
    if (isLast || reply === undefined) {
      session.number += 1;
      session.writes = 0;
    }
  }
}
