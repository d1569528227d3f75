/** Checks the shape of parsed JSON that another process has sent. No check throws. */

export type Shape<T> = (value: unknown) => value is T;

/** The type of the values that have a shape, so that their fields are written once. */
export type Shaped<Check> = Check extends Shape<infer T> ? Readonly<T> : never;

export const isText: Shape<string> = (value) => typeof value === "string";
export const isBoolean: Shape<boolean> = (value) => typeof value === "boolean";
export const isNothing: Shape<undefined> = (value) => value === undefined;
export const isNumber: Shape<number> = (value): value is number => Number.isFinite(value);
export const isCount: Shape<number> = (value): value is number =>
  Number.isSafeInteger(value) && Number(value) >= 0;

export function oneOf<const T>(values: readonly T[]): Shape<T> {
  return (value): value is T => values.some((each) => each === value);
}

export function optional<T>(isValue: Shape<T>): Shape<T | undefined> {
  return (value) => value === undefined || isValue(value);
}

export function listOf<T>(isItem: Shape<T>): Shape<readonly T[]> {
  return (value): value is readonly T[] => Array.isArray(value) && value.every(isItem);
}

/** The object may have further fields, which a later release has added. */
export function objectWith<T>(fields: { readonly [Name in keyof T]-?: Shape<T[Name]> }): Shape<T> {
  const shapes = Object.entries<Shape<unknown>>(fields);
  return (value): value is T =>
    isObject(value) && shapes.every(([name, isField]) => isField(value[name]));
}

export function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
