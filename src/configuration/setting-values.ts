/** The settings that a sidecar tells others, and whether two values mean the same. */
import { isObject, isText, listOf } from "../base/shapes.ts";
import type { ConfigurationEntry } from "./configuration.ts";
import { type ConfigurationKey, configurationKeys, schema } from "./configuration-schema.ts";
import type { SettingValue } from "./setting-kinds.ts";

export type SettingValues = { readonly [Key in ConfigurationKey]?: SettingValue };

export function isSettingValues(told: unknown): told is SettingValues {
  const isValue = (value: unknown) => typeof value !== "object" || listOf(isText)(value);
  return isObject(told) && Object.values(told).every(isValue);
}

/** The settings that should be the same on all nodes. Only these are told to peers. */
export const comparedKeys: readonly ConfigurationKey[] = configurationKeys.filter(
  (key) => schema[key].sameOnAllNodes === "should",
);

/** The entries of a loaded configuration have their secrets masked, so the result has none. */
export function valuesOf(
  entries: readonly ConfigurationEntry[],
  keys: readonly ConfigurationKey[] = configurationKeys,
): SettingValues {
  const chosen = entries.filter(({ key }) => keys.includes(key));
  return Object.fromEntries(chosen.map(({ key, value }) => [key, value]));
}

/** Returns a text that is equal for values with the same effect. */
export function normalForm(key: ConfigurationKey, value: unknown): string {
  if (!Array.isArray(value)) return JSON.stringify(value);
  const items = value.map(String);
  // The first logout rule that matches applies. In all other lists, the order has no effect.
  return JSON.stringify(
    key === "local.redisLogoutRules"
      ? items.map((rule) => rule.replace(/^\w+/, (name) => name.toLowerCase()))
      : [...new Set(items)].sort(),
  );
}
