import { OperatorError } from "../base/operator-error.ts";
import { showValue } from "../base/shown-text.ts";
import { limits } from "./limits.ts";

/**
 * Each pattern also matches strings, so that it finds nothing inside a string. A string or a comment
 * matches without its end too. Otherwise the search would begin again inside it, in quadratic time.
 */
const quoted = /"[^"\\\n]*(?:\\.[^"\\\n]*)*"?/.source;
const comment = new RegExp(String.raw`${quoted}|//.*|#.*|/\*[^]*?(?:\*/|$)`, "g");
const trailingComma = new RegExp(String.raw`${quoted}|,(?=\s*[}\]])`, "g");
const nameOrBrace = new RegExp(String.raw`(${quoted})(\s*:)?|[{}]`, "g");
const validToken = new RegExp(
  String.raw`${quoted}|\b(?:true|false|null)\b|-?\d[\d.eE+-]*|[{}[\]:,]`,
  "g",
);

/**
 * Parses JSON with comments and trailing commas. Errors (E_CONFIG_JSON) call the text `file`.
 * `lineOf` returns the line of a name, which is `section.name` inside a section.
 */
export function parseCommentedJson(text: string, file: string) {
  const json = text.replace(comment, blank).replace(trailingComma, blank);
  const lineAt = (offset: number) => text.slice(0, offset).split("\n").length;
  let value: unknown;
  try {
    value = JSON.parse(json);
  } catch (error) {
    // Only the position is taken from the error, which may quote a key file given by mistake.
    const [, position] = /JSON at position (\d+)/.exec(String(error)) ?? [];
    const offset = position === undefined ? offsetOfBareWord(json) : Number(position);
    const place = offset < 0 ? "" : ` at line ${lineAt(offset)}`;
    const remedy = 'Write it as { "gossip": { "port": 45883 } }, with double quotes around texts';
    throw new OperatorError("E_CONFIG_JSON", `${file} is not valid JSON${place}`, remedy);
  }
  const offsets = new Map<string, number>();
  for (const [name, offset] of namesIn(json)) {
    // JSON.parse has silently dropped the first value.
    if (offsets.has(name)) {
      const fact = `${file} has ${showValue(name)} a second time at line ${lineAt(offset)}`;
      throw new OperatorError("E_CONFIG_JSON", fact, "Write all of it in one place");
    }
    offsets.set(name, offset);
  }
  return { value, lineOf: (name: string) => lineAt(offsets.get(name) ?? 0) };
}

/** JSON.parse gives no position for a value without double quotes. Returns -1 if there is none. */
function offsetOfBareWord(json: string): number {
  return json.replace(validToken, (token) => " ".repeat(token.length)).search(/\S/);
}

/** Spaces keep every other character at its offset. A comment without its end stays, as an error. */
function blank(token: string): string {
  const isUnclosed = token.startsWith("/*") && !token.includes("*/", 2);
  return token.startsWith('"') || isUnclosed ? token : " ".repeat(token.length);
}

/** Yields the names of the two outer levels of valid JSON, each with its offset. */
function* namesIn(json: string): Generator<[name: string, offset: number]> {
  let depth = 0;
  let section = "";
  for (const { 0: token, 1: name = "", 2: colon, index } of json.matchAll(nameOrBrace)) {
    if (token === "{") depth += 1;
    if (token === "}") depth -= 1;
    if (colon === undefined || depth > 2) continue;
    const text: string = JSON.parse(name);
    // Each name inside a section repeats the section's name.
    if (depth === 1) section = text.slice(0, limits.sectionNameCharsMax);
    yield [depth === 1 ? text : `${section}.${text}`, index];
  }
}
