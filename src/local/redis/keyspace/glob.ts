interface Step {
  /** Undefined: any number of any characters. */
  readonly accepts: ((character: string) => boolean) | undefined;
}

/** A pattern of Redis: `*`, `?`, `[a-z]`, `[^a]`, and a backslash before what means itself. */
export class Glob {
  /** The text that everything it matches begins with. */
  readonly prefix: string;
  readonly #steps: readonly Step[];

  constructor(pattern: string) {
    const [literal = ""] = /^(?:[^*?[\\]|\\[\s\S])*/.exec(pattern) ?? [];
    this.prefix = literal.replace(/\\([\s\S])/g, "$1");
    this.#steps = stepsOf(pattern.slice(literal.length));
  }

  /**
   * Compares a text without recursion: after a mismatch only the last star takes one character
   * more, so that no pattern takes long.
   */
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
  for (const [part] of pattern.matchAll(/\[\^?(?:\\[\s\S]|[^\]\\])*\]?|\\[\s\S]|[\s\S]/g)) {
    if (part === "*") steps.push({ accepts: undefined });
    else if (part === "?") steps.push({ accepts: () => true });
    else if (part.startsWith("[")) steps.push({ accepts: oneOf(part.slice(1).replace(/]$/, "")) });
    else {
      const wanted = part.length > 1 ? part.charAt(1) : part;
      steps.push({ accepts: (character) => character === wanted });
    }
  }
  return steps;
}

/** The inside of brackets: characters and ranges, all but these after `^`. */
function oneOf(inside: string): (character: string) => boolean {
  const isNot = inside.startsWith("^");
  const ranges: (readonly [string, string])[] = [];
  const parts = (isNot ? inside.slice(1) : inside).matchAll(
    /(\\[\s\S]|[\s\S])(?:-(\\[\s\S]|[\s\S]))?/g,
  );
  for (const [, from = "", to = from] of parts) {
    const [one, other] = [from.slice(-1), to.slice(-1)];
    ranges.push(one <= other ? [one, other] : [other, one]);
  }
  // Otherwise a long key would cost its length times that of the brackets.
  const known = new Map<string, boolean>();
  return (character) => {
    const isIn =
      known.get(character) ?? ranges.some(([from, to]) => character >= from && character <= to);
    known.set(character, isIn);
    return isIn !== isNot;
  };
}
