/**
 * The apps of this folder are one shop, written for each stack. `/` uses no session. `/login?user=`,
 * `/me`, `/put?key=`, `/get?key=`, `/upload` and `/throw` load it, and with `wait=1` stop at the gate.
 * `/scheme` shows whether the framework takes the request for HTTP or HTTPS.
 * With the variable IDLE_SECONDS, a shop sets an idle timeout as its framework documents it.
 */
import { strict as assert } from "node:assert";
import { readFileSync } from "node:fs";
import { sources } from "../app-builds.ts";
import type { AppSite, Server } from "../app-site.ts";

/** Returns the blocks of a page that have these texts, or undefined for the stack's default store. */
export type Guide = (page: string, ...texts: readonly string[]) => string | undefined;

export interface Shop {
  readonly name: string;
  /** Builds the app, and returns what is missing on this machine, if anything is. */
  prepare?(): string | undefined;
  /** Returns the app's port. Without `guide`, it follows the manual. */
  start(site: AppSite, server: Server, guide?: Guide): Promise<number>;
}

export function manual(site: AppSite, server: Server): Guide {
  return (page, ...texts) => texts.map((text) => site.snippet(server, page, text)).join("");
}

/** Returns the text of an app in this folder, with the manual's code in place of its marker. */
export function withSettings(file: string, code = ""): string {
  const text = readFileSync(`${sources}/shops/${file}`, "utf8");
  const marker = /(?:#|\/\/) The test puts the manual's code here\./;
  assert.match(text, marker);
  return text.replace(marker, () => code);
}
