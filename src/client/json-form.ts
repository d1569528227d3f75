import { assign } from "../base/assign.ts";
import { MsgpackWriter } from "../local/protocol/msgpack-writer.ts";
import { limits } from "./limits.ts";

/** Each of these is followed by a count, and by so many items, or keys with their values. */
const arrayMark = Symbol("array");
const objectMark = Symbol("object");
type Token = string | number | boolean | null | typeof arrayMark | typeof objectMark;

const writer = new MsgpackWriter();
const { hasOwnProperty: hasOwn } = Object.prototype;

/**
 * What JSON would keep of a value at one moment, as a flat list of tokens in the order of MessagePack.
 * The list shares the value's strings and formats no number, so it is cheaper to make than the text.
 * It is compared and packed without a second look at the value.
 */
export class JsonForm {
  readonly #tokens: Token[] = [];
  #isTooDeep = false;

  /** Returns undefined if JSON would omit the value, and throws what `JSON.stringify` throws. */
  static of(value: unknown): JsonForm | undefined {
    const form = new JsonForm();
    return form.#add("", value, 0, false) ? form : undefined;
  }

  /** Whether the two have the same JSON. */
  isLike(other: object): boolean {
    if (!(#tokens in other)) return false;
    const [own, others] = [this.#tokens, other.#tokens];
    for (let at = 0; at < own.length; at++) if (own[at] !== others[at]) return false;
    return own.length === others.length;
  }

  /** Returns a new copy of the value. A lone surrogate has no UTF-8, and becomes U+FFFD. */
  toJSON(): unknown {
    let at = 0;
    const next = (): unknown => {
      const token = this.#tokens[at++];
      if (typeof token !== "symbol")
        return typeof token === "string" ? token.toWellFormed() : token;
      const length = this.#tokens[at++] as number;
      if (token === arrayMark) {
        const items: unknown[] = [];
        while (items.length < length) items.push(next());
        return items;
      }
      const fields: Record<string, unknown> = {};
      for (let left = length; left > 0; left--) {
        const key = next() as string;
        if (key in Object.prototype) assign(fields, key, next());
        else fields[key] = next();
      }
      return fields;
    };
    return next();
  }

  /** Returns the MessagePack of `toJSON()`, or undefined if that nests too deep to be read again. */
  pack(): Uint8Array | undefined {
    if (this.#isTooDeep) return undefined;
    const tokens = this.#tokens;
    for (let at = 0; at < tokens.length; at++) {
      const token = tokens[at] as Token;
      if (typeof token === "string") writer.text(token);
      // An integer of 64 bits would be read as a BigInt.
      else if (typeof token === "number")
        token < 2 ** 32 ? writer.number(token) : writer.float(token);
      else if (typeof token === "boolean") writer.boolean(token);
      else if (token === null) writer.nil();
      else if (token === arrayMark) writer.arrayHeader(tokens[++at] as number);
      else writer.mapHeader(tokens[++at] as number);
    }
    const bytes = Buffer.from(writer.written());
    writer.clear();
    return bytes;
  }

  /** Returns false if JSON omits the value. */
  #add(key: string | number, value: unknown, depth: number, isParsed: boolean): boolean {
    if (typeof value === "string" || typeof value === "boolean" || value === null)
      this.#tokens.push(value);
    else if (typeof value === "number") this.#tokens.push(Number.isFinite(value) ? value : null);
    else if (value === undefined) return false;
    else if (isParsed || (depth < limits.directCopyDepthMax && isPlain(value)))
      this.#addParts(value as Record<string, unknown>, depth + 1, isParsed);
    else {
      // An app may have replaced the method of all dates.
      const time: unknown = value instanceof Date && value.toJSON?.(String(key));
      if (typeof time === "string") return this.#add(key, time, depth, true);
      // JSON itself decides about all that is rare: `toJSON`, classes, functions, BigInts and cycles.
      const [parsed] = Object.values(JSON.parse(JSON.stringify({ [key]: value })));
      return this.#add(key, parsed, depth, true);
    }
    return true;
  }

  #addParts(value: Record<string, unknown>, depth: number, isParsed: boolean): void {
    const tokens = this.#tokens;
    if (depth > limits.valueDepthMax) this.#isTooDeep = true;
    if (Array.isArray(value)) {
      const { length } = value;
      tokens.push(arrayMark, length);
      for (let at = 0; at < length; at++)
        if (!this.#add(at, value[at], depth, isParsed)) tokens.push(null);
      return;
    }
    const countAt = tokens.push(objectMark, 0) - 1;
    let count = 0;
    // V8 reads the fields without a lookup in this form of the loop, but not with `Object.hasOwn`.
    for (const key in value) {
      if (!hasOwn.call(value, key)) continue;
      tokens.push(key);
      if (this.#add(key, value[key], depth, isParsed)) count += 1;
      else tokens.pop();
    }
    tokens[countAt] = count;
  }
}

/** This asks for `constructor`, since `Object.getPrototypeOf` is a call into the runtime. */
function isPlain(value: { readonly toJSON?: unknown }): boolean {
  if (typeof value !== "object" || value.toJSON !== undefined) return false;
  return Array.isArray(value) || value.constructor === Object;
}
