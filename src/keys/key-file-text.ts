import { bareText } from "../base/bare-text.ts";
import { hexWord } from "../base/hex-word.ts";
import { OperatorError } from "../base/operator-error.ts";
import { limits } from "../protocol/limits.ts";
import { fingerprintOfKey, type KeyMaterial, keyBytes } from "../wire/keyring.ts";

/**
 * The text of a key file: `word hex64` on a line, `#` comments, blank lines. No error repeats what
 * a line holds: a key that was pasted without its word would end up in a log.
 */
export type KeyWord = "identity" | "use" | "open";

export interface KeyLine {
  readonly word: KeyWord;
  /** The key has 32 bytes. */
  readonly key: Buffer;
  /** The line number, counted from 1. */
  readonly at: number;
}

const linePattern = new RegExp(`^(identity|use|open)[ \\t]+([0-9a-fA-F]{${2 * keyBytes}})$`);

export interface KeyFileContent extends KeyMaterial {
  /** How many of the open keys, the first ones, stand before the one in use. */
  readonly olderCount: number;
}

/** Parses the text of a key file. `file` is its path, for error messages (E_KEY_FILE). */
export function parseKeyFile(text: string, file: string): KeyFileContent {
  const lines = readKeyLines(text, file);
  const only = (word: KeyWord) => lines.find((line) => line.word === word) ?? missing(word, file);
  const use = only("use");
  const open = lines.filter(({ word }) => word === "open");
  return {
    identity: only("identity").key,
    use: use.key,
    open: open.map(({ key }) => key),
    olderCount: open.filter(({ at }) => at < use.at).length,
  };
}

export const keyVariable = "SESSIONCAST_GOSSIP_KEY";

/** Forms and files of variables often drop the line breaks of a value, or write them as `\n`. */
export function parseKeyVariable(value: string): KeyFileContent {
  const text = bareText(value).replace(/(?:\\r)?\\n/g, "\n");
  const lineStarts = /(?<!^|#\s*)(?=(?:identity|use|open)\s+[0-9a-fA-F]{64})/g;
  return parseKeyFile(text.includes("\n") ? text : text.replace(lineStarts, "\n"), keyVariable);
}

function sourceName(file: string): string {
  return file === keyVariable ? file : `the key file ${file}`;
}

/** Validates the whole file, and returns the lines that hold keys, in order. */
export function readKeyLines(text: string, file: string): readonly KeyLine[] {
  const lines = text.split("\n");
  const found = lines.flatMap((line, index) => readLine(line, index + 1, file) ?? []);
  requireOne("identity", found, file, "Keep the one that all nodes of the cluster have");
  requireOne("use", found, file, "Keep one that seals, and write open before the other");
  const extra = found.filter(({ word }) => word !== "identity")[limits.keysMax];
  if (extra !== undefined) {
    const remedy = "Delete the lines of those that no node uses any more";
    throw fault(`${place(extra.at, file)} is a key too many`, remedy);
  }
  requireDistinct(found, file);
  return found;
}

function readLine(line: string, at: number, file: string): KeyLine | undefined {
  // Trimming also takes the byte order mark that some editors put before the text.
  const content = line.replace(/#.*/s, "").trim();
  if (content === "") return undefined;
  const [, word, digits] = linePattern.exec(content) ?? [];
  if (word === undefined || digits === undefined) {
    throw fault(
      `${place(at, file)} is not understood`,
      `Write identity, use or open and ${2 * keyBytes} hex digits; # begins a comment`,
    );
  }
  return { word: word as KeyWord, key: Buffer.from(digits, "hex"), at };
}

function requireOne(word: KeyWord, lines: readonly KeyLine[], file: string, remedy: string): void {
  const [first, second] = lines.filter((line) => line.word === word);
  if (first === undefined) missing(word, file);
  if (second !== undefined) throw fault(`${place(second.at, file)} is a second ${word}`, remedy);
}

/** A header names a key by the upper half of its fingerprint, so these halves must differ. */
function requireDistinct(lines: readonly KeyLine[], file: string): void {
  for (const [index, line] of lines.entries()) {
    for (const earlier of lines.slice(0, index)) {
      const both = `lines ${earlier.at} and ${line.at} of ${sourceName(file)}`;
      if (line.key.equals(earlier.key)) throw fault(`${both} hold the same key`, "Delete one");
      if (line.word === "identity" || earlier.word === "identity") continue;
      if (sameMark(line.key, earlier.key)) {
        const remedy = "Replace the one that is not in use yet: sessioncast keygen --add";
        throw fault(`${both} hold keys whose fingerprints begin alike`, remedy);
      }
    }
  }
}

/** Whether two keys have the same id in datagram headers. */
export function sameMark(left: Buffer, right: Buffer): boolean {
  return fingerprintOfKey(left) >>> 16 === fingerprintOfKey(right) >>> 16;
}

/** Returns the key's fingerprint as operators see it: `1a2b3c4d`. */
export function nameOfKey(key: Buffer): string {
  return hexWord(fingerprintOfKey(key));
}

function missing(word: KeyWord, file: string): never {
  throw fault(
    `${sourceName(file)} has no line of ${word}`,
    "Copy the file of another node, or make a new one: sessioncast keygen",
  );
}

function place(at: number, file: string): string {
  return `line ${at} of ${sourceName(file)}`;
}

function fault(fact: string, remedy: string): OperatorError {
  return new OperatorError("E_KEY_FILE", fact, remedy);
}
