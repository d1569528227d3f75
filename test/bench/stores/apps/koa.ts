/** Koa with koa-session. On Redis it has koa-redis. */
import Koa from "koa";
import session from "koa-session";
import type * as Ours from "../../../../src/adapters/koa.ts";
import * as shop from "../shop.ts";

function storeFor({ sessions, packages }: shop.AppSettings): Ours.SessioncastStore {
  if ("redis" in sessions)
    return shop.load<CallableFunction>(packages, "koa-redis")(sessions.redis);
  const { SessioncastStore } = shop.load<typeof Ours>(sessions.checkout, "sessioncast/koa");
  return new SessioncastStore({ socket: sessions.socket, owner: shop.owner });
}

export const app: shop.App = async (settings) => {
  const koa = new Koa({ keys: [shop.secret] });
  koa.use(session({ store: storeFor(settings), maxAge: 1_000 * shop.ttlSeconds }, koa));
  koa.use(async (ctx) => {
    const { url, path } = ctx;
    const data = () => ctx.session as shop.Data;
    if (path === "/guest") data().cart = shop.cartOf(url);
    if (path === "/save") shop.addOne(data());
    if (path === "/login") {
      await ctx.session?.regenerate();
      data().user = shop.userOf(url);
    }
    ctx.body = shop.summaryOf(data());
  });
  return koa.callback();
};
