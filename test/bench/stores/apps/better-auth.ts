/**
 * Hono with Better Auth, whose users are in SQLite. On Redis it has Better Auth's own storage. A guest
 * has no session there, so `/guest` signs the visitor up, and `/login` puts cart and profile into a
 * field of the session. Passwords are not hashed, since that would hide the cost of any store.
 */
import { DatabaseSync } from "node:sqlite";
import { getRequestListener } from "@hono/node-server";
import { type BetterAuthOptions, betterAuth } from "better-auth";
import { getMigrations } from "better-auth/db/migration";
import { Hono } from "hono";
import { Redis } from "ioredis";
import type * as Ours from "../../../../src/adapters/better-auth.ts";
import * as shop from "../shop.ts";

function storageFor({ sessions, packages }: shop.AppSettings): Ours.SessioncastStorage {
  if ("redis" in sessions) {
    type Theirs = { redisStorage: CallableFunction };
    const { redisStorage } = shop.load<Theirs>(packages, "@better-auth/redis-storage");
    return redisStorage({ client: new Redis(sessions.redis) });
  }
  const { sessioncastStorage } = shop.load<typeof Ours>(
    sessions.checkout,
    "sessioncast/better-auth",
  );
  return sessioncastStorage({ socket: sessions.socket });
}

export const app: shop.App = async (settings) => {
  /** What the next session of each user begins with. */
  const awaited = new Map<string, shop.Data>();
  const options = {
    baseURL: "http://shop.test",
    secret: shop.secret,
    telemetry: { enabled: false },
    database: new DatabaseSync(":memory:"),
    secondaryStorage: storageFor(settings),
    emailAndPassword: {
      enabled: true,
      autoSignIn: false,
      password: {
        hash: async (text) => text,
        verify: async ({ hash, password }) => hash === password,
      },
    },
    session: { additionalFields: { shop: { type: "json", required: false } } },
    databaseHooks: {
      session: {
        create: {
          before: async (session, context) => ({
            data: { ...session, shop: awaited.get(context?.body.email) },
          }),
        },
      },
    },
  } satisfies BetterAuthOptions;
  await (await getMigrations(options)).runMigrations();
  const { api } = betterAuth(options);
  const hono = new Hono().get("/:page", async (c) => {
    const [{ url, raw }, page] = [c.req, c.req.param("page")];
    const { headers } = raw;
    if (page === "view" || page === "save") {
      const data: shop.Data = (await api.getSession({ headers }))?.session.shop ?? {};
      if (page === "save") {
        shop.addOne(data);
        await api.updateSession({ headers, body: { shop: data } });
      }
      return c.text(shop.summaryOf(data));
    }
    const user = shop.userOf(url);
    const body = { email: user.email, name: user.id, password: shop.secret };
    if (page === "guest") {
      const data = { cart: shop.cartOf(url) };
      awaited.set(user.email, { ...data, user });
      await api.signUpEmail({ body });
      return c.text(shop.summaryOf(data));
    }
    const signedIn = await api.signInEmail({ body, headers, returnHeaders: true });
    const summary = shop.summaryOf(awaited.get(user.email) ?? {});
    awaited.delete(user.email);
    return new Response(summary, { headers: signedIn.headers });
  });
  return getRequestListener(hono.fetch);
};
