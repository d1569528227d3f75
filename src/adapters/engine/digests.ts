import { hash } from "node:crypto";

/** Ties an attribute to one id, so that it does not count in a session to which it was copied. */
export function tagOf(id: string): string {
  return digestOf(String(id)).slice(0, 8);
}

export function digestOf(text: string): string {
  return hash("sha256", text, "base64url");
}
