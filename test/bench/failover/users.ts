/**
 * The users and their load balancer, on a host that reaches all servers. The balancer learns of a
 * death at once, so that only the session store causes pauses.
 */
import { strict as assert } from "node:assert";
import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import { eventually } from "../../support/until.ts";
import { pipelined } from "../measure.ts";
import type { History, Save } from "./outcome.ts";

export interface UsersSettings {
  readonly urls: readonly string[];
  readonly hasLogin: boolean;
  readonly warmUpSaves: number;
}

export type Order =
  | { readonly to: "browse" | "finish" }
  /** The fault begins. With a signal, the first server dies of it. */
  | { readonly to: "fail"; readonly signal?: NodeJS.Signals; readonly pids: readonly number[] };

const { urls, hasLogin, warmUpSaves }: UsersSettings = JSON.parse(process.argv[2] ?? "");
const [userCount, intervalMs, timeoutMs] = [24, 500, 35_000];
const death = new AbortController();
let living = [...urls.keys()];
let [faultMs, isOver] = [0, false];

class User {
  readonly #id: number;
  readonly #isSticky: boolean;
  #jar = new CookieJar();
  readonly #saves: Save[] = [];

  constructor(id: number) {
    this.#id = id;
    this.#isSticky = id % 4 < 2;
  }

  /** Tomcat's asynchronous cluster can reorder the steps of a login, so it may take several. */
  async logIn(): Promise<void> {
    for (let tries = 1; !(await this.#tryLogin()); tries++)
      assert(tries < 10, "each server knows the user");
  }

  async #tryLogin(): Promise<boolean> {
    const step = async (path: string, init?: RequestInit) => {
      await this.#jar.visitText(`${urls[this.#serverOf(0)]}/${path}`, init);
      await sleep(intervalMs);
    };
    const body = new URLSearchParams({ j_username: "ada", j_password: "secret" });
    this.#jar = new CookieJar();
    await step("index.jsp");
    await step("j_security_check", { method: "POST", body });
    await step("index.jsp");
    for (const server of living) if (!(await this.#visit(server).catch(() => {}))) return false;
    return true;
  }

  /** All saves of the warm-up have the number 0, which is not judged. */
  async warmUp(): Promise<void> {
    for (let save = 0; save < warmUpSaves; save++)
      await this.#visit((this.#id + save) % urls.length, 0);
  }

  async browse(): Promise<void> {
    const phaseMs = (this.#id * intervalMs) / userCount;
    for (let number = 1; !isOver; number++) {
      // Fixed slots keep the users spread out after a pause. The margin is for timers that fire early.
      await sleep(intervalMs + 50 - ((performance.now() + 50 + phaseMs) % intervalMs));
      const sentMs = performance.now();
      let [server, isAcknowledged] = [0, false];
      // As nginx does, the balancer repeats a request that has died with its server.
      do {
        server = this.#serverOf(number);
        isAcknowledged = (await this.#visit(server, number).catch(() => {})) !== undefined;
      } while (!isAcknowledged && !living.includes(server));
      const tookMs = performance.now() - sentMs;
      this.#saves.push({ number, server, sentMs, tookMs, isAcknowledged });
    }
  }

  async history(): Promise<History> {
    const copies: number[][] = [];
    for (const server of living) {
      const read = async () => copies.push((await this.#visit(server)) ?? []) > 0;
      await eventually(read, "the server answers after the fault");
    }
    const saves = this.#saves.map((save) => ({ ...save, sentMs: save.sentMs - faultMs }));
    return { isSticky: this.#isSticky, saves, copies };
  }

  #serverOf(number: number): number {
    const turn = this.#id + (this.#isSticky ? 0 : number);
    const usual = turn % urls.length;
    return living.includes(usual) ? usual : (living[turn % living.length] as number);
  }

  /** Returns the saves in the session, or nothing if the user is logged out. */
  async #visit(server: number, save?: number): Promise<number[] | undefined> {
    const query = `user=${this.#id}${save === undefined ? "" : `&save=${save}`}`;
    const late = new AbortController();
    const timer = setTimeout(() => late.abort(new Error(`no response to ${query}`)), timeoutMs);
    const signal = server === 0 ? AbortSignal.any([late.signal, death.signal]) : late.signal;
    // The cookie of a login form must not replace the one whose session is judged.
    const visit = this.#jar.copy().visitText(`${urls[server]}/index.jsp?${query}`, { signal });
    const { status, text } = await visit.finally(() => clearTimeout(timer));
    if (status !== 200) throw new Error(`${status} ${text}`);
    return text.startsWith("saves:") ? (text.match(/[1-9]\d*/g) ?? []).map(Number) : undefined;
  }
}

const users = Array.from({ length: userCount }, (_, id) => new User(id));
let browsing: Promise<void>[] = [];

async function obey(order: Order): Promise<History[]> {
  if (order.to === "browse") browsing = users.map((user) => user.browse());
  if (order.to === "fail") {
    faultMs = performance.now();
    if (order.signal === undefined) return [];
    // php-fpm may have ended a spare worker meanwhile.
    for (const pid of order.pids) if (existsSync(`/proc/${pid}`)) process.kill(pid, order.signal);
    living = living.slice(1);
    death.abort();
  }
  if (order.to !== "finish") return [];
  isOver = true;
  await Promise.all(browsing);
  // Asynchronous replication gets as long for the last save as for any other.
  await sleep(intervalMs);
  return await Promise.all(users.map((user) => user.history()));
}

if (hasLogin) await Promise.all(users.map((user) => user.logIn()));
await pipelined(userCount, 4, (id) => (users[id] as User).warmUp());
process.on("message", async (order: Order) => process.send?.(await obey(order)));
process.send?.("ready");
