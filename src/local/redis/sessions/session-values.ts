/** Tells from a written value that it is no session of a library that saves JSON. */
import type { Value } from "../../../session/record.ts";
import type { Change } from "../keyspace/record-layout.ts";
import { rawOf } from "../keyspace/stored-value.ts";

/** A signed token has three parts, and an encrypted one five. `eyJ` is the start of the JSON header. */
const webToken = /^eyJ[\w-]+\.([\w-]*)\.[\w-]*(?:\.[\w-]*\.[\w-]*)?$/;

/**
 * Whether a string, or a hash with these fields, plainly lacks all of the library's `fields`. A value of
 * unknown form may come from a custom serializer, and so may be a session.
 */
export function lacksFields(
  content: Value | readonly Change[],
  fields: readonly string[],
): boolean {
  if (typeof content === "object") return !content.some(({ name }) => fields.includes(name));
  const text = rawOf(content);
  // A serializer may nest the session in other JSON, or quote it once more.
  const field = new RegExp(`"(?:${fields.join("|")})\\\\*"\\s*:`);
  const payload = webToken.exec(text)?.[1];
  if (payload !== undefined) return !field.test(Buffer.from(payload, "base64url").toString());
  return !field.test(text) && isJson(text);
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}
