import type { Client } from "../client/connect.ts";
import { type Duration, warnOnce, wrongOption } from "../client/option-values.ts";
import { KeyValues, ttlMsOf } from "./engine/key-values.ts";
import { type SharedOptions, sharedEngine } from "./engine/shared-engine.ts";

export interface SessioncastDriverOptions extends SharedOptions {
  /** Seconds from an item's last write until it expires. */
  readonly ttl?: number | undefined;
  /** The idle timeout of an item without a `ttl`. By default such an item does not expire. */
  readonly idleMs?: Duration | undefined;
  /**
   * With false, a removed key cannot be written again, so that a slow request cannot undo a logout.
   * That suits only a storage whose keys are all random session ids.
   */
  readonly reuseKeys?: boolean | undefined;
}

/** The subset of unstorage's `Driver` that this driver implements. */
export interface SessioncastDriver {
  readonly name: string;
  readonly options: SessioncastDriverOptions;
  getInstance(): Client;
  hasItem(key: string): Promise<boolean>;
  getItem(key: string): Promise<string | null>;
  setItem(key: string, value: string, options?: { readonly ttl?: number }): Promise<void>;
  removeItem(key: string): Promise<void>;
  getKeys(base?: string): Promise<string[]>;
  clear(base?: string): Promise<void>;
}

const place = "the driver for unstorage";
const droppedWarning =
  `${place} has dropped a write to a removed key, so that a slow request cannot undo a logout: ` +
  "if these keys are not ids of sessions, remove reuseKeys: false";

/** Returns an unstorage driver, which Astro and Nuxt can use for their sessions. */
export function sessioncastDriver(options: SessioncastDriverOptions = {}): SessioncastDriver {
  const { prefix, idleMs, ttl, reuseKeys = true } = options ?? {};
  const defaults = { prefix: prefix ?? "unstorage:", idleMs: idleMs ?? 0 };
  // Nitro also passes the name under which it has loaded the driver.
  const settings = { ...options, ...defaults, driver: undefined };
  const engine = sharedEngine(place, settings, ["idleMs", "ttl", "reuseKeys"]);
  ttlMsOf(ttl);
  if (typeof reuseKeys !== "boolean") throw wrongOption("reuseKeys", reuseKeys, "true or false");
  const items = new KeyValues(engine, engine.idleMs);
  // Astro copies the driver's properties, so it cannot be an instance of a class.
  return {
    name: "sessioncast",
    options,
    getInstance: () => engine.client,
    hasItem: async (key) => (await items.get(key)) !== null,
    getItem: (key) => items.get(key),
    async setItem(key, value, given) {
      const how = { ttl: given?.ttl ?? ttl, isRemovalFinal: !reuseKeys };
      if (!(await items.set(key, value, how))) warnOnce(droppedWarning);
    },
    removeItem: (key) => items.remove(key),
    getKeys: async (base = "") => (await Array.fromAsync(items.keysUnder(String(base)))).flat(),
    async clear(base = "") {
      for await (const page of items.keysUnder(String(base)))
        await Promise.all(page.map((key) => items.remove(key)));
    },
  };
}

// biome-ignore lint/style/noDefaultExport: Astro and Nitro load a driver as the default export
export default sessioncastDriver;
