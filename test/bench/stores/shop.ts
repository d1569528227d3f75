/**
 * What all apps of this benchmark have in common. Each serves the same four pages, which answer with
 * `summaryOf` their session:
 *
 *     /guest?visitor=7&items=2   begins a session with a cart
 *     /login?visitor=7           gives it a new id, keeps the cart, and adds the user
 *     /view                      changes nothing
 *     /save                      changes one number inside the cart
 */
import { hash } from "node:crypto";
import type { RequestListener } from "node:http";
import { createRequire } from "node:module";
import { join } from "node:path";
import { createClient } from "redis";

export type RedisAddress = { path: string } | { host: string; port: number };

export interface AppSettings {
  /** The name of a file in `apps/`. */
  readonly store: string;
  readonly sessions:
    | { readonly socket: string; readonly checkout: string }
    | { readonly redis: RedisAddress };
  /** Where the packages of `packages/package.json` are installed. */
  readonly packages: string;
  /** A Unix socket to serve on, in place of a port on loopback. */
  readonly path?: string;
}

/** Each file in `apps/` exports one as `app`. */
export type App = (settings: AppSettings) => Promise<RequestListener>;

export type Data = { cart?: ReturnType<typeof cartOf>; user?: ReturnType<typeof userOf> };

export const secret = "a secret of more than thirty-two characters";
export const ttlSeconds = 1_800;
export const owner = (data: Data) => data.user?.id;

const tokenOf = (seed: string) => hash("sha256", seed, "base64url");
const names = ["Merino crew-neck jumper", "Café crème, 250 g", "USB-C cable (2 m)", "Desk lamp"];

function numberIn(url: string, name: string): number {
  return Number(new URLSearchParams(url.slice(url.indexOf("?"))).get(name));
}

export function cartOf(url: string) {
  const visitor = numberIn(url, "visitor");
  const itemOf = (_: unknown, index: number) => ({
    sku: `SKU-${10_000 + ((visitor * 31 + index * 17) % 9_000)}`,
    title: names[(visitor + index) % names.length],
    quantity: 1,
    price: { amount: 4.99 + ((visitor + index) % 90), currency: "EUR" },
    variant: index % 3 === 2 ? null : { size: "M", colour: "navy" },
    tags: index % 2 === 0 ? ["sale", "new"] : [],
    addedAt: 1_790_000_000_000 + 1_000 * (visitor + index),
  });
  return { coupon: null, items: Array.from({ length: numberIn(url, "items") }, itemOf) };
}

export function userOf(url: string) {
  const visitor = numberIn(url, "visitor");
  return {
    id: `user-${visitor}`,
    email: `visitor${visitor}@example.com`,
    roles: ["customer", "newsletter"],
    address: { street: `Hauptstraße ${visitor}`, city: "Köln", country: "DE" },
    preferences: { locale: "de-DE", theme: "dark", hasConsented: true },
    tokens: { csrf: tokenOf(`csrf ${visitor}`), refresh: tokenOf(`refresh ${visitor}`) },
  };
}

export function addOne({ cart }: Data): void {
  const [first] = cart?.items ?? [];
  if (first !== undefined) first.quantity += 1;
}

export function summaryOf({ user, cart }: Data): string {
  return `${user?.id ?? "guest"} has ${cart?.items[0]?.quantity} and ${cart?.items.length} items`;
}

/** Loads a package as a program in that folder would. A checkout finds its own build as `sessioncast`. */
export function load<Module>(folder: string, name: string): Module {
  return createRequire(join(folder, "package.json"))(name);
}

export function connectRedis(socket: RedisAddress) {
  return createClient({ socket: { ...socket, tls: false } }).connect();
}
