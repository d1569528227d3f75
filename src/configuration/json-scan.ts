import { parseJson } from "../base/parse-json.ts";
import { showValue } from "../base/shown-text.ts";

/** A line and a column in a text. Both count from 1, as in editors. */
export interface Position {
  readonly line: number;
  readonly column: number;
}

export interface JsonFault extends Position {
  /** Tells the author of the text how to fix the error. */
  readonly remedy: string;
}

export interface JsonScan {
  /** The first error, or undefined if the text is valid JSON and no key of `places` repeats. */
  readonly fault: JsonFault | undefined;
  /** Where the keys of the outermost object stand, and as `section.key` those of objects in it. */
  readonly places: ReadonlyMap<string, Position>;
}

type Expected = "value" | "value or ]" | "key" | "key or }" | "colon" | "comma or end" | "nothing";

const remedies: Readonly<Record<Expected, string>> = {
  value: "Write a value there; a text needs double quotes",
  "value or ]": "Write a value or ] there; a text needs double quotes",
  key: 'Write a key in double quotes there, such as "port"',
  "key or }": 'Write a key in double quotes there, such as "port"',
  colon: "Write a colon there, between a key and its value",
  "comma or end": "Write a comma or a closing bracket there",
  nothing: "Remove what follows the end, or put all of it into one { }",
};

const remedyOfText =
  "End this text with a double quote on its line, and write each backslash in it twice";

const spacePattern = /[ \t\r\n]*/y;
const stringPattern = /"[^"\\]*(?:\\[\s\S][^"\\]*)*"/y;
const scalarPattern = /(?:-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null)(?![\w.])/y;

/**
 * Locates syntax errors and duplicate keys. The messages of `JSON.parse` differ between versions
 * of Node and often lack a position, and it silently drops the first of two equal keys.
 */
export function scanJson(text: string): JsonScan {
  const scanner = new Scanner(text);
  while (!scanner.isDone && scanner.step());
  const places = new Map<string, Position>();
  for (const [key, offset] of scanner.keys) places.set(key, positionOf(text, offset));
  const { isDone, offset, remedy } = scanner;
  return { fault: isDone ? undefined : { ...positionOf(text, offset), remedy }, places };
}

export function positionOf(text: string, offset: number): Position {
  const before = text.slice(0, offset);
  const lineStart = before.lastIndexOf("\n") + 1;
  return { line: before.split("\n").length, column: offset - lineStart + 1 };
}

/** A stack machine, not recursion: a file of a million brackets must not overflow the stack. */
class Scanner {
  readonly #text: string;
  readonly #open: ("{" | "[")[] = [];
  #expected: Expected = "value";
  #section = "";
  #repeated: string | undefined;
  readonly keys = new Map<string, number>();
  offset = 0;

  constructor(text: string) {
    this.#text = text;
  }

  get isDone(): boolean {
    return this.#expected === "nothing" && this.offset === this.#text.length;
  }

  /** Says how to fix the text after `step` has failed. */
  get remedy(): string {
    if (this.#repeated !== undefined) {
      return `${showValue(this.#repeated)} was there before: write all of it in one place`;
    }
    if (this.offset === this.#text.length) return "Write what is missing at the end";
    const isText = this.#text[this.offset] === '"' && /^(?:value|key)/.test(this.#expected);
    return isText ? remedyOfText : remedies[this.#expected];
  }

  /** Consumes one token. Returns false if the token is not allowed here. */
  step(): boolean {
    this.#take(spacePattern);
    const character = this.#text[this.offset];
    switch (this.#expected) {
      case "value or ]":
        return character === "]" ? this.#close() : this.#value(character);
      case "value":
        return this.#value(character);
      case "key or }":
        return character === "}" ? this.#close() : this.#key();
      case "key":
        return this.#key();
      case "colon":
        return character === ":" && this.#advance("value");
      case "comma or end":
        return this.#commaOrEnd(character);
      case "nothing":
        return this.isDone;
    }
  }

  #value(character: string | undefined): boolean {
    if (character === "{" || character === "[") {
      this.#open.push(character);
      return this.#advance(character === "{" ? "key or }" : "value or ]");
    }
    if (character === '"') {
      if (this.#string() === undefined) return false;
    } else if (this.#take(scalarPattern) === "") return false;
    this.#expected = this.#afterValue();
    return true;
  }

  #key(): boolean {
    const start = this.offset;
    const name = this.#string();
    if (name === undefined) return false;
    if (this.#open.length === 1) this.#section = name;
    const key = this.#open.length === 1 ? name : `${this.#section}.${name}`;
    if (this.#open.length <= 2 && this.keys.has(key)) {
      this.#repeated = key;
      this.offset = start;
      return false;
    }
    if (this.#open.length <= 2) this.keys.set(key, start);
    this.#expected = "colon";
    return true;
  }

  /** `JSON.parse` judges the escapes and control characters of a single string. */
  #string(): string | undefined {
    const start = this.offset;
    const text = parseJson(this.#take(stringPattern));
    if (text === undefined) this.offset = start;
    return text as string | undefined;
  }

  #commaOrEnd(character: string | undefined): boolean {
    const isObject = this.#open.at(-1) === "{";
    if (character === ",") return this.#advance(isObject ? "key" : "value");
    return character === (isObject ? "}" : "]") && this.#close();
  }

  #close(): boolean {
    this.#open.pop();
    return this.#advance(this.#afterValue());
  }

  #afterValue(): Expected {
    return this.#open.length === 0 ? "nothing" : "comma or end";
  }

  #advance(next: Expected): true {
    this.offset += 1;
    this.#expected = next;
    return true;
  }

  #take(pattern: RegExp): string {
    pattern.lastIndex = this.offset;
    const found = pattern.exec(this.#text)?.[0] ?? "";
    this.offset += found.length;
    return found;
  }
}
