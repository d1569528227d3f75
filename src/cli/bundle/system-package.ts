/** What the .deb and the .rpm have in common: where the bundle's files go, and the scripts. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { programRoot } from "../../files/program-files.ts";
import { packaged, shippedUnits } from "../service/shipped-units.ts";
import type { NodeRuntime } from "./node-runtime.ts";
import type { Entry } from "./tar.ts";

export interface PackageOptions {
  readonly version: string;
  readonly revision: string;
  readonly runtime: NodeRuntime;
  /** The level of gzip. */
  readonly level: number;
}

export const summary = "Replicates web sessions between app servers";

export function descriptionOf({ version, isOfSystem }: NodeRuntime): string[] {
  return [
    "A sidecar beside each app keeps all sessions, so that any server can handle",
    "any request. Apps use it as a Redis, or through its stores for Node.",
    ...(isOfSystem ? [] : [`It includes Node ${version}.`]),
  ];
}

export function scriptOf(name: "after-install" | "before-removal" | "after-removal"): string {
  return readFileSync(join(programRoot, "src/cli/bundle", `${name}.sh`), "utf8");
}

export function filesOf(bundle: readonly Entry[]): Entry[] {
  const units = shippedUnits(packaged.command);
  return [
    ...bundle
      .filter(({ path }) => !units.some(({ name }) => name === path))
      .map((entry) => ({ ...entry, path: join(packaged.bundle, entry.path) })),
    ...units.map(({ name, text }) => ({
      path: join(packaged.units, name),
      content: Buffer.from(text),
    })),
    { path: packaged.command, linkTo: "../lib/sessioncast/bin/sessioncast" },
    { path: packaged.config, linkTo: "../lib/sessioncast/lib/sessioncast/config" },
  ];
}
