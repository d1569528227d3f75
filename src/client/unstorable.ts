import { types } from "node:util";
import { limits } from "./limits.ts";

/** `isPlain` is cleared if a value has more than arrays, plain objects and primitives. */
interface Walk {
  isPlain: boolean;
}

/**
 * Describes the part of a value that would not survive storing, or returns undefined. The packer
 * would store most such parts as empty objects, which nobody notices until they are read.
 */
export function unstorableIn(value: unknown, walk: Walk, depth = 0): string | undefined {
  switch (typeof value) {
    case "string":
      return value.isWellFormed()
        ? undefined
        : "a string that was cut in the middle of a character";
    case "function":
      return "a function";
    case "symbol":
      return "a symbol";
    case "object":
      return value === null ? undefined : inObject(value, walk, depth);
    default:
      return undefined;
  }
}

function inObject(value: object, walk: Walk, depth: number): string | undefined {
  if (depth >= limits.valueDepthMax) {
    return `a circular reference, or nesting deeper than ${limits.valueDepthMax} levels`;
  }
  if ("toJSON" in value) walk.isPlain = false;
  if (Array.isArray(value)) return inItems(value, walk, depth + 1);
  if (isPlain(value)) return inFields(value as Fields, walk, depth + 1);
  walk.isPlain = false;
  if (value instanceof Set) return inItems([...value], walk, depth + 1);
  if (Object.getPrototypeOf(value) === Map.prototype) {
    return inItems([...(value as Map<unknown, unknown>)].flat(), walk, depth + 1);
  }
  const isPacked = value instanceof Date || ArrayBuffer.isView(value) || isSelfMade(value);
  if (isPacked || value instanceof ArrayBuffer) return undefined;
  return hiddenIn(value) ?? inFields(value as Fields, walk, depth + 1);
}

type Fields = Readonly<Record<string, unknown>>;

function inItems(items: readonly unknown[], walk: Walk, depth: number): string | undefined {
  for (const item of items) {
    const found = unstorableIn(item, walk, depth);
    if (found !== undefined) return found;
  }
  return undefined;
}

function inFields(fields: Fields, walk: Walk, depth: number): string | undefined {
  for (const name of Object.keys(fields)) {
    const found = unstorableIn(name, walk) ?? unstorableIn(fields[name], walk, depth);
    if (found !== undefined) return found;
  }
  return undefined;
}

/** Describes an object whose content is not in its fields, but private or internal to the runtime. */
export function hiddenIn(value: object): string | undefined {
  const isNative = types.isNativeError(value) || types.isBoxedPrimitive(value);
  const hasFields = isPlain(value) || Array.isArray(value) || Object.keys(value).length > 0;
  if (hasFields && !isNative) return undefined;
  if (types.isPromise(value)) return "a promise; await it first";
  const name = value.constructor.name || "a class";
  return `an instance of ${name}, whose state is private or internal`;
}

/** Plain objects of another realm count too, such as those in tests that Jest runs. */
function isPlain(value: object): boolean {
  const prototype: object | null = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

/** Whether the object defines its stored form with `toJSON`. */
function isSelfMade(value: object): boolean {
  return "toJSON" in value && typeof value.toJSON === "function";
}
