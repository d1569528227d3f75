import assert from "node:assert/strict";
import { setTimeout as delay } from "node:timers/promises";
import { until } from "../until.ts";

const clickMs = 500;
const pageMsMax = 30_000;

/** Users of the example shop, who keep reloading it. */
export class Shoppers {
  /** Those who got a page as somebody else, or as nobody. */
  readonly mistaken = new Set<string>();
  pages = 0;
  failures = 0;
  readonly #origin: string;
  readonly #served = new Set<string>();
  readonly #visits: Promise<void>[] = [];
  #isClosed = false;

  constructor(origin: string) {
    this.#origin = origin;
  }

  /** Logs a user in. One who `leaves` logs out again, and keeps trying the ended cookie. */
  async add(leaves: boolean): Promise<void> {
    const username = `user-${this.#visits.length}`;
    const body = new URLSearchParams({ username, password: "secret" });
    const login = await this.#post("/login", { body });
    const [cookie = ""] = login.headers.get("set-cookie")?.split(";") ?? [];
    if (leaves) await this.#post("/logout", { headers: { cookie } });
    this.#visits.push(this.#browse(username, cookie, leaves));
  }

  /** Resolves when each user has got a page. */
  async served(): Promise<void> {
    this.#served.clear();
    await until(() => this.#served.size === this.#visits.length);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all(this.#visits);
  }

  /** Returns the shop's page, or undefined if the request fails. */
  page(cookie = ""): Promise<string | undefined> {
    return fetch(this.#origin, { headers: { cookie }, signal: AbortSignal.timeout(pageMsMax) })
      .then((response) => response.text().then((text) => (response.ok ? text : undefined)))
      .catch(() => undefined);
  }

  async #post(path: string, init: RequestInit): Promise<Response> {
    const response = await fetch(this.#origin + path, {
      ...init,
      method: "POST",
      redirect: "manual",
    });
    assert.equal(response.status, 303, await response.text());
    return response;
  }

  async #browse(name: string, cookie: string, hasLeft: boolean): Promise<void> {
    while (!this.#isClosed) {
      const page = await this.page(cookie);
      if (page === undefined) this.failures += 1;
      else {
        if (page.includes(`Hello, ${name}<`) === hasLeft) this.mistaken.add(name);
        this.pages += 1;
        this.#served.add(name);
      }
      await delay(clickMs);
    }
  }
}
