/** The few lines with which an app keeps sessions in a key-value store, where its framework has none. */
import { randomBytes } from "node:crypto";
import * as shop from "./shop.ts";

export interface Items {
  get(id: string): Promise<shop.Data | null>;
  set(id: string, data: shop.Data): Promise<unknown>;
  remove(id: string): Promise<unknown>;
}

/** The part of the web store's session that the pages use. */
export interface PlainSession {
  readonly data: shop.Data;
  save(): Promise<void>;
  login(values: shop.Data): Promise<void>;
}

export const cookieName = "sessioncast.id";
export const cookieOptions = { httpOnly: true, secure: true, sameSite: "lax", path: "/" } as const;

export const randomId = () => randomBytes(24).toString("hex");

/** A read renews the session, as with our stores, and needs only one command for both. */
export async function redisItems(address: shop.RedisAddress): Promise<Items> {
  const redis = await shop.connectRedis(address);
  const expiration = { type: "EX", value: shop.ttlSeconds } as const;
  return {
    get: async (id) => JSON.parse((await redis.getEx(`session:${id}`, expiration)) ?? "null"),
    set: (id, data) => redis.set(`session:${id}`, JSON.stringify(data), { expiration }),
    remove: (id) => redis.del(`session:${id}`),
  };
}

export async function openPlain(
  items: Items,
  sentId: string | undefined,
  sendId: (id: string) => void,
): Promise<PlainSession> {
  const stored = sentId === undefined ? null : await items.get(sentId);
  const data = stored ?? {};
  let id = stored === null ? undefined : sentId;
  const save = async () => {
    if (id === undefined) {
      id = randomId();
      sendId(id);
    }
    await items.set(id, data);
  };
  const login = async (values: shop.Data) => {
    if (id !== undefined) await items.remove(id);
    id = undefined;
    Object.assign(data, values);
    await save();
  };
  return { data, save, login };
}

export async function servePage(session: PlainSession, page: string, url: string): Promise<string> {
  if (page === "guest") session.data.cart = shop.cartOf(url);
  if (page === "save") shop.addOne(session.data);
  if (page === "login") await session.login({ user: shop.userOf(url) });
  else if (page !== "view") await session.save();
  return shop.summaryOf(session.data);
}
