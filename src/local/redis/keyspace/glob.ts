interface Step {
  /** This is undefined for `*`. */
  readonly accepts: ((character: string) => boolean) | undefined;
}

/** A glob pattern of Redis, with `*`, `?`, `[a-z]`, `[^a]` and backslash escapes. */
export class Glob {
  /** Every match starts with this text. */
  readonly prefix: string;
  readonly #steps: readonly Step[];

  constructor(pattern: string) {
    const [literal = ""] = /^(?:[^*?[\\]|\\[\s\S])*/.exec(pattern) ?? [];
    this.prefix = literal.replace(/\\([\s\S])/g, "$1");
    this.#steps = stepsOf(pattern.slice(literal.length));
  }

  /** After a mismatch only the last star backtracks, so no pattern takes exponential time. */
  matches(text: string): boolean {
    if (!text.startsWith(this.prefix)) return false;
    const steps = this.#steps;
    let at = this.prefix.length;
    let step = 0;
    let star = -1;
    let starAt = 0;
    while (at < text.length) {
      const next = steps[step];
      if (next !== undefined && next.accepts === undefined) {
        star = step;
        starAt = at;
        step += 1;
      } else if (next?.accepts?.(text.charAt(at)) === true) {
        at += 1;
        step += 1;
      } else if (star >= 0) {
        starAt += 1;
        at = starAt;
        step = star + 1;
      } else return false;
    }
    return steps.slice(step).every(({ accepts }) => accepts === undefined);
  }
}

function stepsOf(pattern: string): Step[] {
  const steps: Step[] = [];
  for (const [token] of pattern.matchAll(/\[\^?(?:\\[\s\S]|[^\]\\])*\]?|\\[\s\S]|[\s\S]/g)) {
    if (token === "*") steps.push({ accepts: undefined });
    else if (token === "?") steps.push({ accepts: () => true });
    else if (token.startsWith("["))
      steps.push({ accepts: classOf(token.slice(1).replace(/]$/, "")) });
    else {
      const wanted = token.length > 1 ? token.charAt(1) : token;
      steps.push({ accepts: (character) => character === wanted });
    }
  }
  return steps;
}

/** Compiles a character class, given without its brackets. */
function classOf(inside: string): (character: string) => boolean {
  const isNot = inside.startsWith("^");
  const ranges: (readonly [string, string])[] = [];
  const matches = (isNot ? inside.slice(1) : inside).matchAll(
    /(\\[\s\S]|[\s\S])(?:-(\\[\s\S]|[\s\S]))?/g,
  );
  for (const [, from = "", to = from] of matches) {
    const [one, other] = [from.slice(-1), to.slice(-1)];
    ranges.push(one <= other ? [one, other] : [other, one]);
  }
  // Without this cache, a match would cost the key's length times that of the class.
  const known = new Map<string, boolean>();
  return (character) => {
    const isIn =
      known.get(character) ?? ranges.some(([from, to]) => character >= from && character <= to);
    known.set(character, isIn);
    return isIn !== isNot;
  };
}
