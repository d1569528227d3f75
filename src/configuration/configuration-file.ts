import { codeOf } from "../base/error-code.ts";
import { nameDistance, nearest } from "../base/nearest-name.ts";
import { OperatorError } from "../base/operator-error.ts";
import { isObject } from "../base/shapes.ts";
import { showKey, showValue } from "../base/shown-text.ts";
import { decodeText, readBytes } from "../files/text-file.ts";
import { requirePath } from "../files/typed-path.ts";
import { remedyOfDenied } from "../keys/key-file-access.ts";
import { parseCommentedJson } from "./commented-json.ts";
import {
  type ConfigurationKey,
  configurationKeys,
  isConfigurationKey,
} from "./configuration-schema.ts";
import { type Candidate, type Candidates, fileVariable } from "./configuration-sources.ts";
import { limits } from "./limits.ts";

/** Reads the configuration file. `typed` is its path as the user gave it. */
export function readFile(typed: string): Candidates {
  const file = requirePath(typed, "the configuration file");
  const name = `the configuration file ${file}`;
  const text = decodeText(readWhole(file), "E_CONFIG_FILE", name);
  const { value, lineOf } = parseCommentedJson(text, name);
  if (!isObject(value)) {
    const remedy = `Write it as ${example}, or {} for defaults`;
    throw new OperatorError("E_CONFIG_JSON", `${name} does not begin with {`, remedy);
  }
  return new Map(candidatesIn(value, "", (key) => `file: ${file}, line ${lineOf(key)}`));
}

const example = '{ "gossip": { "port": 45883 } }';

function readWhole(file: string): Buffer {
  let bytes: Buffer | undefined;
  try {
    bytes = readBytes(file, limits.configurationFileBytesMax);
  } catch (cause) {
    const code = codeOf(cause) ?? "unknown error";
    const remedy =
      code === "EACCES"
        ? remedyOfDenied(file)
        : `Correct the path that --config or ${fileVariable} gives, or leave it out to use defaults`;
    const fact = `the configuration file ${file} cannot be read (${code})`;
    throw new OperatorError("E_CONFIG_FILE", fact, remedy, { cause });
  }
  if (bytes !== undefined) return bytes;
  throw new OperatorError(
    "E_CONFIG_FILE",
    `the file ${file} has more than ${limits.configurationFileBytesMax} bytes`,
    `Name a configuration file; one looks like this: ${example}`,
  );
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
      throw new OperatorError(
        "E_CONFIG_KEY",
        `${showKey(key)} = ${showValue(value)} (${place}) is not a known key`,
        `Remove it or correct its name; the nearest known key is ${nearestKey(key)}`,
      );
    } else if (isObject(value)) {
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
