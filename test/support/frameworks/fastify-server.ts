/** A Fastify server whose handlers the test gives one request at a time. It is also a program; see below. */
import fastifyCookie from "@fastify/cookie";
import fastifySession, { type SessionStore } from "@fastify/session";
import fastify, { type FastifyRequest } from "fastify";
import { SessioncastStore } from "../../../src/adapters/fastify.ts";

export type Session = FastifyRequest["session"] & {
  readonly sessionStoreId: string;
  user?: string;
  order?: number;
};
export type Request = Omit<FastifyRequest, "session"> & { readonly session: Session };

export async function fastifyServer(store: SessionStore, isWrapped: boolean, options: object = {}) {
  const [app, handlers] = [fastify(), [] as ((request: Request) => unknown)[]];
  const wraps = isWrapped && store instanceof SessioncastStore;
  await app.register(fastifyCookie);
  await app.register(wraps ? store.consistent(fastifySession) : fastifySession, {
    store,
    secret: "a secret of at least thirty-two characters",
    cookie: { secure: false, maxAge: 600_000 },
    saveUninitialized: false,
    ...options,
  });
  app.get("/:number", async (request) => {
    const handle = handlers[Number(request.url.slice(1))];
    return { result: await handle?.(request as Request) };
  });
  /** Returns what `handle` has returned, and the cookie that the browser has afterwards. */
  return async <T>(cookie: string, handle: (request: Request) => T) => {
    const url = `/${handlers.push(handle) - 1}`;
    const response = await app.inject({ url, headers: { cookie } });
    if (response.statusCode !== 200) throw new Error(response.body);
    const line = [response.headers["set-cookie"]].flat().at(-1);
    return { result: response.json().result as Awaited<T>, cookie: line?.split(";")[0] ?? cookie };
  };
}

// Given a socket and a cookie, it prints what its very first request sees without the wrapper.
if (import.meta.main) {
  const [socket, cookie = ""] = process.argv.slice(2);
  const store = new SessioncastStore({ socket, timeoutMs: 60_000 });
  const server = await fastifyServer(store, false);
  const { result } = await server(cookie, ({ session }) => ({
    storeId: session.sessionStoreId,
    keys: Object.keys(session).filter((key) => !key.startsWith("__")),
  }));
  process.stdout.write(JSON.stringify(result));
  await store.close();
}
