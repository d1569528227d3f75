/**
 * Better Auth repeats its secrets in the values that it stores, where shortening ids does not hide
 * them. An app chooses the prefix, so entries are recognized by the rest of their key and their form.
 */

import { parseJson } from "../../base/parse-json.ts";
import { storeMarkName } from "../../base/stored-names.ts";
import { shortId } from "./short-id.ts";

type Attributes = Readonly<Record<string, unknown>>;

/** A verification code gets no digest, because six digits could be recovered from one. */
const hidden = "…";

/** Replaces each token with its session's short id, and hides verification codes. */
export function withoutTokens(id: string, attributes: Attributes): Attributes {
  // A key that is too long for an id is stored in an attribute.
  const { key = id, value, [storeMarkName]: prefix = "" } = attributes;
  const entry = typeof value === "string" ? parseJson(value) : undefined;
  if (typeof key !== "string" || typeof entry !== "object" || entry === null) return attributes;
  const hide = (hiddenOf: (name: string, text: string) => string): Attributes => ({
    ...attributes,
    ...("key" in attributes && { key: hidden }),
    value: JSON.stringify(entry, (name, part) =>
      typeof part === "string" ? hiddenOf(name, part) : part,
    ),
  });
  const { session, identifier } = entry as { session?: { token?: unknown }; identifier?: unknown };
  const isSession = typeof session?.token === "string" && key.endsWith(session.token);
  if (isSession || (Array.isArray(entry) && key.includes("active-sessions-"))) {
    return hide((name, text) => (name === "token" ? shortId(`${prefix}${text}`) : text));
  }
  if (typeof identifier !== "string" || !key.includes("verification:")) return attributes;
  return hide((name, text) => (name.endsWith("At") ? text : hidden));
}
