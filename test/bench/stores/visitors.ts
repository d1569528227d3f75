import { strict as assert } from "node:assert";
import { Agent, get, type IncomingMessage, type RequestOptions } from "node:http";
import type { AddressInfo } from "node:net";

export type Page = "guest" | "login" | "view" | "save";

const agent = new Agent({ keepAlive: true });
let visitors = 0;

/** The visitors share the cores with the apps, and `fetch` or an async iterator would cost more than a page. */
function fetchText(options: RequestOptions): Promise<[IncomingMessage, string]> {
  return new Promise((resolve, reject) => {
    get(options, (response) => {
      let body = "";
      response.on("data", (chunk) => {
        body += chunk;
      });
      response.on("end", () => resolve([response, body])).on("error", reject);
    }).on("error", reject);
  });
}

/** A browser in one of the shops. It checks that each page has found its session. */
export class Visitor {
  readonly #server: { socketPath: string } | { host: string; port: number };
  readonly #number = ++visitors;
  readonly #items: number;
  #cookie = "";
  #name = "guest";
  #quantity = 1;

  constructor(server: string | AddressInfo, items: number) {
    this.#server =
      typeof server === "string"
        ? { socketPath: server }
        : { host: server.address, port: server.port };
    this.#items = items;
  }

  async visit(page: Page): Promise<void> {
    const isPlain = page === "view" || page === "save";
    const path = isPlain ? `/${page}` : `/${page}?visitor=${this.#number}&items=${this.#items}`;
    const headers = { cookie: this.#cookie };
    const [response, body] = await fetchText({ ...this.#server, path, agent, headers });
    if (page === "login") this.#name = `user-${this.#number}`;
    if (page === "save") this.#quantity += 1;
    const expected = `${this.#name} has ${this.#quantity} and ${this.#items} items`;
    assert.equal(body, expected, `${path} has status ${response.statusCode}`);
    // Each app sets either all of its cookies or none.
    const pairs = response.headers["set-cookie"]?.map((line) => line.split(";", 1)[0]);
    this.#cookie = pairs?.join("; ") ?? this.#cookie;
  }
}
