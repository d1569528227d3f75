/** Lets pods run the sidecar of an older checkout, which the manifest was not written for. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { ConfigurationKey } from "../../../src/configuration/configuration-schema.ts";
import { environmentName } from "../../../src/configuration/configuration-sources.ts";
import { ownCheckout } from "../checkout.ts";
import { type ContainerSpec, sidecarSpec } from "./kubernetes-manifest.ts";

/** The sidecar's container without the settings that an older checkout would refuse as unknown. */
export function sidecarSpecFor(checkout: string): ContainerSpec {
  if (checkout === ownCheckout) return sidecarSpec;
  const defaults = JSON.parse(readFileSync(join(checkout, "config/sessioncast.json"), "utf8"));
  const keys = Object.entries<object | string>(defaults).flatMap(([name, value]) =>
    typeof value === "object" ? Object.keys(value).map((key) => `${name}.${key}`) : name,
  );
  const known = ["SESSIONCAST_SOCKET", ...(keys as ConfigurationKey[]).map(environmentName)];
  return { ...sidecarSpec, env: sidecarSpec.env.filter(({ name }) => known.includes(name)) };
}
