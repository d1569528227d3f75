import { createHash } from "node:crypto";

/** An id of the form that PHP, Django, Spring and Express accept, which is the same for the same name. */
export function idOf(name: string | number): string {
  return createHash("sha256").update(String(name)).digest("hex").slice(0, 32);
}
