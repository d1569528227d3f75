/** A resource route of React Router. On Redis it has `createSessionStorage` with node-redis. */
import { getRequestListener } from "@hono/node-server";
import type { LoaderFunctionArgs, Session, SessionStorage } from "react-router";
import { createCookie, createSessionStorage, createStaticHandler } from "react-router";
import type * as Ours from "../../../../src/adapters/react-router.ts";
import { cookieOptions, randomId, redisItems } from "../plain-sessions.ts";
import * as shop from "../shop.ts";

interface Storage extends SessionStorage<shop.Data> {
  /** Returns a session with the same values, which gets a new id. */
  regenerate(session: Session<shop.Data>): Promise<Session<shop.Data>>;
}

const cookie = createCookie("__session", { ...cookieOptions, secrets: [shop.secret] });

async function onRedis(address: shop.RedisAddress): Promise<Storage> {
  const items = await redisItems(address);
  const storage = createSessionStorage<shop.Data>({
    cookie,
    async createData(data) {
      const id = randomId();
      await items.set(id, data);
      return id;
    },
    readData: items.get,
    updateData: async (id, data) => void (await items.set(id, data)),
    deleteData: async (id) => void (await items.remove(id)),
  });
  const regenerate: Storage["regenerate"] = async (old) => {
    await storage.destroySession(old);
    const session = await storage.getSession();
    session.set("cart", old.get("cart"));
    return session;
  };
  return { ...storage, regenerate };
}

function onSidecar(socket: string, checkout: string): Storage {
  const { SessioncastStorage } = shop.load<typeof Ours>(checkout, "sessioncast/react-router");
  const options = { prefix: "router:", owner: shop.owner, idleMs: 1_000 * shop.ttlSeconds };
  const storage = new SessioncastStorage<shop.Data>({ ...options, cookie, socket });
  const regenerate: Storage["regenerate"] = async (session) => {
    await storage.regenerateSession(session);
    return session;
  };
  return Object.assign(storage, { regenerate });
}

export const app: shop.App = async ({ sessions }) => {
  const storage =
    "redis" in sessions
      ? await onRedis(sessions.redis)
      : onSidecar(sessions.socket, sessions.checkout);
  const loader = async ({ request, params: { page } }: LoaderFunctionArgs) => {
    let session = await storage.getSession(request.headers.get("Cookie"));
    if (page === "view") return new Response(shop.summaryOf(session.data));
    if (page === "guest") session.set("cart", shop.cartOf(request.url));
    if (page === "save") shop.addOne(session.data);
    if (page === "login") {
      session = await storage.regenerate(session);
      session.set("user", shop.userOf(request.url));
    }
    const headers = { "Set-Cookie": await storage.commitSession(session) };
    return new Response(shop.summaryOf(session.data), { headers });
  };
  const router = createStaticHandler([{ path: "/:page", loader }]);
  return getRequestListener((request) => router.queryRoute(request));
};
