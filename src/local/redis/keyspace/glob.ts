const [star, question, backslash, open, close, caret, dash] = Buffer.from("*?\\[]^-");

/**
 * A glob pattern of Redis, with `*`, `?`, `[a-z]`, `[^a]` and backslash escapes. It is interpreted
 * and not compiled, so that it takes no more memory than its text.
 */
export class Glob {
  /** Every match starts with this text. */
  readonly prefix: string;
  /** The pattern behind the prefix. */
  readonly #rest: string;

  constructor(pattern: string) {
    let end = 0;
    while (end < pattern.length && !"*?[".includes(pattern.charAt(end))) {
      end += isEscape(pattern, end) ? 2 : 1;
    }
    this.prefix = pattern.slice(0, end).replace(/\\([\s\S])/g, "$1");
    this.#rest = pattern.slice(end);
  }

  /** After a mismatch only the last star backtracks, so no pattern takes exponential time. */
  matches(text: string): boolean {
    if (!text.startsWith(this.prefix)) return false;
    const pattern = this.#rest;
    let at = this.prefix.length;
    let step = 0;
    let afterStar = -1;
    let starAt = 0;
    while (at < text.length) {
      if (pattern.charCodeAt(step) === star) {
        afterStar = ++step;
        starAt = at;
        if (step === pattern.length) return true;
        continue;
      }
      const next = step < pattern.length ? accept(pattern, step, text.charCodeAt(at)) : -1;
      if (next < 0 && afterStar < 0) return false;
      at = next < 0 ? ++starAt : at + 1;
      step = next < 0 ? afterStar : next;
    }
    while (pattern.charCodeAt(step) === star) step += 1;
    return step === pattern.length;
  }
}

/** A backslash at the end stands for itself. */
function isEscape(pattern: string, at: number): boolean {
  return pattern.charCodeAt(at) === backslash && at + 1 < pattern.length;
}

/** Returns where the next step begins if this one accepts the character, and otherwise -1. */
function accept(pattern: string, step: number, character: number): number {
  const first = pattern.charCodeAt(step);
  if (first === question) return step + 1;
  if (first === open) return acceptInClass(pattern, step + 1, character);
  const at = isEscape(pattern, step) ? step + 1 : step;
  return pattern.charCodeAt(at) === character ? at + 1 : -1;
}

/** A class without its closing bracket ends with the pattern. */
function acceptInClass(pattern: string, start: number, character: number): number {
  const isInside = (at: number) => at < pattern.length && pattern.charCodeAt(at) !== close;
  const isNot = pattern.charCodeAt(start) === caret;
  let isIn = false;
  let at = isNot ? start + 1 : start;
  for (; isInside(at); at++) {
    if (isEscape(pattern, at)) at += 1;
    const from = pattern.charCodeAt(at);
    if (pattern.charCodeAt(at + 1) === dash && isInside(at + 2)) {
      at += isEscape(pattern, at + 2) ? 3 : 2;
    }
    const to = pattern.charCodeAt(at);
    isIn ||= character >= Math.min(from, to) && character <= Math.max(from, to);
  }
  return isIn === isNot ? -1 : Math.min(at + 1, pattern.length);
}
