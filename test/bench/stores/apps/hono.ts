/** Hono with our middleware. On Redis the app has one of a few lines with node-redis. */
import { getRequestListener } from "@hono/node-server";
import { Hono, type MiddlewareHandler } from "hono";
import { getCookie, setCookie } from "hono/cookie";
import type * as Ours from "../../../../src/adapters/hono.ts";
import * as plain from "../plain-sessions.ts";
import * as shop from "../shop.ts";

async function middlewareFor({ sessions }: shop.AppSettings): Promise<MiddlewareHandler> {
  if ("socket" in sessions) {
    const { SessioncastStore } = shop.load<typeof Ours>(sessions.checkout, "sessioncast/hono");
    const options = { prefix: "hono:", owner: shop.owner, idleMs: 1_000 * shop.ttlSeconds };
    return new SessioncastStore<shop.Data>({ ...options, socket: sessions.socket }).middleware;
  }
  const items = await plain.redisItems(sessions.redis);
  return async (c, next) => {
    const sendId = (id: string) => setCookie(c, plain.cookieName, id, plain.cookieOptions);
    const session = await plain.openPlain(items, getCookie(c, plain.cookieName), sendId);
    c.set("session", session);
    // As any middleware that saves by itself, it has to find out whether the page has changed a value.
    let saved = JSON.stringify(session.data);
    const { login } = session;
    session.login = async (values) => {
      await login(values);
      saved = JSON.stringify(session.data);
    };
    await next();
    if (JSON.stringify(session.data) !== saved) await session.save();
  };
}

export const app: shop.App = async (settings) => {
  const hono = new Hono<{ Variables: { session: plain.PlainSession } }>();
  hono.use(await middlewareFor(settings));
  hono.get("/:page", async (c) => {
    const [{ session }, page] = [c.var, c.req.param("page")];
    if (page === "guest") session.data.cart = shop.cartOf(c.req.url);
    if (page === "save") shop.addOne(session.data);
    if (page === "login") await session.login({ user: shop.userOf(c.req.url) });
    return c.text(shop.summaryOf(session.data));
  });
  return getRequestListener(hono.fetch);
};
