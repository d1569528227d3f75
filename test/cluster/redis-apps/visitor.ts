import { CookieJar } from "../../support/frameworks/cookie-jar.ts";

/** A browser behind a balancer, whose requests go to the app servers in turn. */
export class Visitor {
  readonly jar: CookieJar;
  readonly #ports: readonly number[];
  #turn = 0;

  constructor(ports: readonly number[], jar = new CookieJar()) {
    this.#ports = ports;
    this.jar = jar;
  }

  /** With a form the request is a POST. Redirects are not followed. */
  visit(path: string, form?: Record<string, string>): ReturnType<CookieJar["visitText"]> {
    const post = form && { method: "POST", body: new URLSearchParams(form) };
    // Node's fetch never ends if PHP appends an error message to a compressed page.
    const accepted = { accept: "text/html,*/*", "accept-encoding": "identity" };
    const init = { headers: { ...accepted, "x-forwarded-host": "shop.test" }, ...post };
    return this.send(path, init);
  }

  send(path: string, init: RequestInit): ReturnType<CookieJar["visitText"]> {
    const port = this.#ports[this.#turn++ % this.#ports.length];
    return this.jar.visitText(`http://127.0.0.1:${port}${path}`, init);
  }

  /** The text of a page, or its status if that is not 200. */
  async read(path: string, form?: Record<string, string>): Promise<string | number> {
    const { status, text } = await this.visit(path, form);
    return status === 200 ? text : status;
  }

  /** The same page from each server. */
  async readOnAll(path: string): Promise<(string | number)[]> {
    const pages: (string | number)[] = [];
    for (const _ of this.#ports) pages.push(await this.read(path));
    return pages;
  }

  /** Keeps the present cookies. The returned function shows them to each server, and reads a page. */
  steal(): (path: string) => Promise<(string | number)[]> {
    const thieves = this.#ports.map((port) => new Visitor([port], this.jar.copy()));
    return (path) => Promise.all(thieves.map((thief) => thief.read(path)));
  }
}

/** Runs `visit` for each item, eight at a time. */
export async function inParallel<T>(
  items: readonly T[],
  visit: (item: T, index: number) => Promise<void>,
): Promise<void> {
  const entries = items.entries();
  const work = async () => {
    for (const [index, item] of entries) await visit(item, index);
  };
  await Promise.all(Array.from({ length: 8 }, work));
}
