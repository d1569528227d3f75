/** Tells from a written value that it is no session of the library whose prefix its key has. */
import type { Value } from "../../../session/record.ts";
import type { Change } from "../keyspace/record-layout.ts";
import { rawOf } from "../resp/stored-value.ts";

/** A signed token has three parts, and an encrypted one five. `eyJ` is the start of the JSON header. */
const webToken = /^eyJ[\w-]+\.([\w-]*)\.[\w-]*(?:\.[\w-]*\.[\w-]*)?$/;

/**
 * Whether a string, or the fields of a hash, are plainly no session of a library. `fields` are those of
 * its JSON, if they are known. A value of unknown form may come from a custom serializer.
 */
export function isNoSession(
  content: Value | readonly Change[],
  fields: readonly string[] | undefined,
): boolean {
  if (typeof content === "object")
    return fields !== undefined && !content.some(({ name }) => fields.includes(name));
  const text = rawOf(content);
  const payload = webToken.exec(text)?.[1];
  if (fields === undefined) return payload !== undefined;
  // A serializer may nest the session in other JSON, or quote it once more.
  const field = new RegExp(`"(?:${fields.join("|")})\\\\*"\\s*:`);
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
