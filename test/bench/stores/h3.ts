/** Serves the pages with h3, the server of Nuxt, which is one of the benchmark's own packages. */
import type { RequestListener } from "node:http";
import * as plain from "./plain-sessions.ts";
import { load } from "./shop.ts";

interface Event {
  readonly req: Request;
  readonly res: { readonly headers: Headers };
  readonly context: { readonly params: { readonly page: string } };
}

interface H3 {
  H3: new () => { get(route: string, handler: (event: Event) => Promise<string>): object };
  toNodeHandler(app: object): RequestListener;
  getCookie(event: Event, name: string): string | undefined;
  setCookie(event: Event, name: string, value: string, options: object): void;
}

type Opener = (event: Event) => Promise<plain.PlainSession>;

export function withH3(packages: string, sessions: plain.Items | Opener): RequestListener {
  const { H3, toNodeHandler, getCookie, setCookie } = load<H3>(packages, "h3/node");
  const open: Opener =
    typeof sessions === "function"
      ? sessions
      : (event) =>
          plain.openPlain(sessions, getCookie(event, plain.cookieName), (id) =>
            setCookie(event, plain.cookieName, id, plain.cookieOptions),
          );
  return toNodeHandler(
    new H3().get("/:page", async (event) =>
      plain.servePage(await open(event), event.context.params.page, event.req.url),
    ),
  );
}
