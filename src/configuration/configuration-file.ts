import { closeSync, openSync } from "node:fs";
import { codeOf } from "../base/error-code.ts";
import { nameDistance, nearest } from "../base/nearest-name.ts";
import { OperatorError } from "../base/operator-error.ts";
import { showKey, showValue } from "../base/shown-text.ts";
import { readText } from "../files/text-file.ts";
import { requirePath } from "../files/typed-path.ts";
import { remedyOfDenied } from "../keys/key-file-access.ts";
import {
  type ConfigurationKey,
  configurationKeys,
  isConfigurationKey,
} from "./configuration-schema.ts";
import { type Candidate, type Candidates, fileVariable } from "./configuration-sources.ts";
import { type JsonFault, positionOf, scanJson } from "./json-scan.ts";
import { limits } from "./limits.ts";
import { otherFormat, plainJson } from "./plain-json.ts";

/** Reads the configuration file. `typed` is its path as the user gave it. */
export function readFile(typed: string): Candidates {
  const file = requirePath(typed, "the configuration file");
  const text = plainJson(readWhole(file));
  const { fault = lostLetter(text), places } = scanJson(text);
  const malformed = (fact: string, remedy: string) =>
    new OperatorError("E_CONFIG_JSON", `the configuration file ${file} ${fact}`, remedy);
  const format = otherFormat(text);
  if (format !== undefined) throw malformed(format, `Write it as ${example}, or {} for defaults`);
  if (fault !== undefined) {
    const { line, column, remedy } = fault;
    throw malformed(`is not valid JSON at line ${line}, column ${column}`, remedy);
  }
  const placeOf = (key: string) => `file: ${file}, line ${places.get(key)?.line ?? 1}`;
  return new Map(candidatesIn(JSON.parse(text), "", placeOf));
}

const example = '{ "gossip": { "port": 45883 } }';

function readWhole(file: string): string {
  let text: string | undefined;
  try {
    const descriptor = openSync(file, "r");
    try {
      text = readText(descriptor, limits.configurationFileBytesMax);
    } finally {
      closeSync(descriptor);
    }
  } catch (cause) {
    throw unreadable(file, cause);
  }
  if (text !== undefined) return text;
  throw new OperatorError(
    "E_CONFIG_FILE",
    `the file ${file} has more than ${limits.configurationFileBytesMax} bytes`,
    `Name a configuration file; one looks like this: ${example}`,
  );
}

function unreadable(file: string, cause: unknown): OperatorError {
  const code = codeOf(cause) ?? "unknown error";
  const remedy =
    code === "EACCES"
      ? remedyOfDenied(file)
      : `Correct the path that --config or ${fileVariable} gives, or leave it out to use defaults`;
  const fact = `the configuration file ${file} cannot be read (${code})`;
  return new OperatorError("E_CONFIG_FILE", fact, remedy, { cause });
}

/** Finds a character that could not be decoded. Comments, which may have some, are gone by now. */
function lostLetter(text: string): JsonFault | undefined {
  const offset = text.indexOf("\ufffd");
  if (offset < 0) return undefined;
  const remedy = "Save the file as UTF-8: it has a letter there in another encoding";
  return { ...positionOf(text, offset), remedy };
}

/** `path` is the key prefix of the section, with its trailing dot. It is empty at the top level. */
function* candidatesIn(
  section: object,
  path: string,
  placeOf: (key: string) => string,
): Generator<[ConfigurationKey, Candidate]> {
  for (const [name, value] of Object.entries(section)) {
    const key = path + name;
    const place = placeOf(key);
    if (isConfigurationKey(key)) {
      yield [key, { value, place }];
    } else if (!configurationKeys.some((known) => known.startsWith(`${key}.`))) {
      throw unknownKey({ key, value, place });
    } else if (isSection(value)) {
      yield* candidatesIn(value, `${key}.`, placeOf);
    } else {
      throw new OperatorError(
        "E_CONFIG_VALUE",
        `${key} is ${showValue(value)} (${place}), but it is a section`,
        `Set it to an object: { "${key}": { ... } }`,
      );
    }
  }
}

function isSection(value: unknown): value is object {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function unknownKey(given: { key: string; value: unknown; place: string }): OperatorError {
  return new OperatorError(
    "E_CONFIG_KEY",
    `${showKey(given.key)} = ${showValue(given.value)} (${given.place}) is not a known key`,
    `Remove it or correct its name; the nearest known key is ${nearestKey(given.key)}`,
  );
}

/** Suggests a key for a typo. A missing section (`port` for `gossip.port`) counts as one edit. */
function nearestKey(key: string): string {
  const sections = configurationKeys
    .filter((known) => known.includes("."))
    .map((known) => known.slice(0, known.indexOf(".")));
  const lastWord = (dotted: string) => dotted.slice(dotted.lastIndexOf(".") + 1);
  const score = (candidate: string) =>
    Math.min(nameDistance(key, candidate), nameDistance(lastWord(key), lastWord(candidate)) + 1);
  return nearest([...configurationKeys, ...sections], score);
}
