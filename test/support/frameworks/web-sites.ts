/** The test site on the frameworks that take a standard `Request` and return a `Response`. */
import type { TestContext } from "node:test";
import { Hono } from "hono";
import { createCookie, type SessionStorage } from "react-router";
import { SessioncastStore as HonoStore, type SessionEnv } from "../../../src/adapters/hono.ts";
import { SessioncastStorage } from "../../../src/adapters/react-router.ts";
import type { RequestSessionOptions } from "../../../src/adapters/web/request-session.ts";
import { type WebSession, SessioncastStore as WebStore } from "../../../src/adapters/web.ts";
import type { Client } from "../../../src/client/connect.ts";
import {
  act,
  type Framework,
  Gate,
  listen,
  type SessionAccess,
  type Site,
  statusOf,
} from "./framework-sites.ts";

type Errors = Site["errors"];

/** Serves a function from `Request` to `Response` on loopback. The site has no forms. */
export function listenToFetch(
  t: TestContext,
  handle: (request: Request) => Response | Promise<Response>,
): Promise<string> {
  return listen(t, async ({ url, method = "GET", headers }, reply) => {
    const init = { method, headers: headers as Record<string, string> };
    const response = await handle(new Request(`http://${headers.host}${url}`, init));
    reply.writeHead(response.status, [...response.headers].flat()).end(await response.text());
  });
}

/** `page` returns the body, and may add to the headers of the response. */
export async function servePages(
  t: TestContext,
  page: (path: string, request: Request, headers: Headers, gate: Gate) => Promise<object>,
): Promise<Site> {
  const gate = new Gate();
  const errors: Errors = [];
  const origin = await listenToFetch(t, async (request) => {
    const headers = new Headers();
    try {
      const body = await page(new URL(request.url).pathname, request, headers, gate);
      return Response.json(body, { headers });
    } catch (error) {
      return errorPage(error, errors);
    }
  });
  return { origin, gate, errors };
}

function errorPage(error: unknown, errors: Errors): Response {
  errors.push(error as Errors[number]);
  return Response.json({ code: (error as Errors[number]).code }, { status: statusOf(error) });
}

function accessOf(session: WebSession): SessionAccess {
  return {
    data: () => session.data,
    save: () => session.save(),
    regenerate: (isFurtherStep) => (isFurtherStep ? session.rotate() : session.login({})),
    destroy: () => session.logout(),
    id: () => session.id,
    login: (values, isFurtherStep) => session[isFurtherStep ? "rotate" : "login"](values),
  };
}

const withPrefix = (options: object): RequestSessionOptions => ({ prefix: "", ...options });

/** These stores need no `close`; a test ends their connection, unless it has lent them one. */
function closable<S extends { readonly client: Client }>(store: S, isLent: boolean) {
  return Object.assign(store, { close: async () => void (isLent || (await store.client.close())) });
}

const onRequests: Framework = {
  name: "standard requests",
  cookieName: "sessioncast.id",
  openStore(options, older) {
    const Store = older?.web.SessioncastStore ?? WebStore;
    return closable(new Store(withPrefix(options)), "client" in options);
  },
  serve: (t, store, { routes = act } = {}) =>
    servePages(t, async (path, request, headers, gate) => {
      const session = await (store as unknown as WebStore).open(request, headers);
      const body = await routes(path, accessOf(session), gate);
      await session.save();
      return body;
    }),
};

const onHono: Framework = {
  name: "Hono",
  cookieName: "sessioncast.id",
  openStore(options, older) {
    const Store = older?.hono.SessioncastStore ?? HonoStore;
    return closable(new Store(withPrefix(options)), "client" in options);
  },
  async serve(t, store, { routes = act } = {}) {
    const gate = new Gate();
    const errors: Errors = [];
    const app = new Hono<SessionEnv>();
    app.use((store as unknown as HonoStore).middleware);
    app.onError((error) => errorPage(error, errors));
    app.get("*", async (c) => c.json(await routes(c.req.path, accessOf(c.var.session), gate)));
    return { origin: await listenToFetch(t, app.fetch), gate, errors };
  },
};

const onReactRouter: Framework = {
  name: "React Router",
  cookieName: "__session",
  openStore(options, older) {
    const cookie = createCookie("__session", { secrets: ["of the test"], maxAge: 600 });
    const Storage = older?.reactRouter.SessioncastStorage ?? SessioncastStorage;
    const storage = new Storage({ ...withPrefix(options), cookie });
    return closable(storage, "client" in options);
  },
  serve(t, store, { routes = act } = {}) {
    const storage = store as unknown as SessioncastStorage;
    const { getSession, commitSession, destroySession }: SessionStorage = storage;
    return servePages(t, async (path, request, headers, gate) => {
      const session = await getSession(request.headers.get("Cookie"));
      const data = new Proxy<Record<string, unknown>>(
        {},
        {
          get: (_, name) => session.data[String(name)],
          set(_, name, value) {
            session.set(String(name), value);
            return true;
          },
          deleteProperty(_, name) {
            session.unset(String(name));
            return true;
          },
          ownKeys: () => Object.keys(session.data),
          getOwnPropertyDescriptor: () => ({ enumerable: true, configurable: true }),
        },
      );
      const save = async () => headers.set("Set-Cookie", await commitSession(session));
      const access: SessionAccess = {
        data: () => data,
        id: () => session.id,
        save,
        regenerate: (keepValues) => storage.regenerateSession(session, { keepValues }),
        destroy: async () => headers.set("Set-Cookie", await destroySession(session)),
      };
      const body = await routes(path, access, gate);
      if (!path.startsWith("/logout") && (session.id !== "" || Object.keys(data).length > 0))
        await save();
      return body;
    });
  },
};

export const webFrameworks: readonly Framework[] = [onRequests, onHono, onReactRouter];
