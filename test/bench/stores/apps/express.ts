/** Express with express-session. On Redis it has connect-redis. */
import { promisify } from "node:util";
import { RedisStore } from "connect-redis";
import express from "express";
import session from "express-session";
import type * as Ours from "../../../../src/adapters/express.ts";
import * as shop from "../shop.ts";

async function middlewareFor({ sessions }: shop.AppSettings) {
  const cookie = { maxAge: 1_000 * shop.ttlSeconds };
  const options = { secret: shop.secret, resave: false, saveUninitialized: false, cookie };
  if ("redis" in sessions) {
    const store = new RedisStore({ client: await shop.connectRedis(sessions.redis) });
    return session({ ...options, store });
  }
  const { SessioncastStore } = shop.load<typeof Ours>(sessions.checkout, "sessioncast/express");
  const store = new SessioncastStore({ socket: sessions.socket, owner: shop.owner });
  return store.consistent(session({ ...options, store }));
}

export const app: shop.App = async (settings) =>
  express()
    .use(await middlewareFor(settings))
    .get("/:page", async (request, response) => {
      const { url, params } = request;
      const data = () => request.session as object as shop.Data;
      if (params.page === "guest") data().cart = shop.cartOf(url);
      if (params.page === "save") shop.addOne(data());
      if (params.page === "login") {
        const { cart } = data();
        await promisify(request.session.regenerate).call(request.session);
        Object.assign(data(), { cart, user: shop.userOf(url) });
      }
      response.end(shop.summaryOf(data()));
    });
