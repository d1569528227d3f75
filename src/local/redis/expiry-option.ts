import type { Arguments } from "./arguments.ts";
import type { Refusal } from "./refusals.ts";

/** How the options that set a time to live count: in seconds or not, from now or from 1970. */
const options: ReadonlyMap<string, { readonly unitMs: number; readonly isTime: boolean }> = new Map(
  [
    ["EX", { unitMs: 1_000, isTime: false }],
    ["PX", { unitMs: 1, isTime: false }],
    ["EXAT", { unitMs: 1_000, isTime: true }],
    ["PXAT", { unitMs: 1, isTime: true }],
  ],
);

export function isExpiryOption(word: string): boolean {
  return options.has(word);
}

/** The time to live that an option and the number behind it give; it may be over already. */
export function readExpiry(args: Arguments, word: string, index: number): number | Refusal {
  const option = options.get(word);
  if (option === undefined || index >= args.count) return "syntax";
  const given = args.integer(index);
  if (given === undefined) return "notInteger";
  if (given <= 0 || !Number.isSafeInteger(given * option.unitMs)) return "notTimeout";
  return given * option.unitMs - (option.isTime ? Date.now() : 0);
}
