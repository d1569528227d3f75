import { strict as assert } from "node:assert";
import { once } from "node:events";
import { Agent, get, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";

export type Page = "guest" | "login" | "view" | "save";

const agent = new Agent({ keepAlive: true });
let visitors = 0;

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
    const request = get({ ...this.#server, path, agent, headers: { cookie: this.#cookie } });
    const [response] = (await once(request, "response")) as [IncomingMessage];
    if (page === "login") this.#name = `user-${this.#number}`;
    if (page === "save") this.#quantity += 1;
    const expected = `${this.#name} has ${this.#quantity} and ${this.#items} items`;
    assert.equal(await text(response), expected, `${path} has status ${response.statusCode}`);
    // Each app sets either all of its cookies or none.
    const pairs = response.headers["set-cookie"]?.map((line) => line.split(";", 1)[0]);
    this.#cookie = pairs?.join("; ") ?? this.#cookie;
  }
}
