import { readFileSync } from "node:fs";
import { inCheckout } from "./checkout.ts";

/** The examples of a page about stores, by the file names in their first lines. */
export function examplesOf(page: string): Record<string, string> {
  const text = readFileSync(inCheckout(`config/manual/${page}`), "utf8");
  const examples = text.matchAll(/```js\r?\n(?:\/\/ (\S+))?(.*?)```/gs);
  return Object.fromEntries(Array.from(examples, ([, path = "", code = ""]) => [path, code]));
}
