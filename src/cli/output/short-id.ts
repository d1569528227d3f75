import { hash } from "node:crypto";
import { printable } from "../../base/shown-text.ts";

const charactersMax = 4;
const digestCharacters = 6;

/**
 * Returns a form such as `3kQz…9f04ab`: the first quarter of the id, up to four characters, and six
 * hex digits of its SHA-256. The digest distinguishes ids with a common prefix. Together they reveal
 * at most 48 bits, and generators draw 120 or more.
 */
export function shortId(id: string): string {
  const characters = [...id];
  const shown = Math.min(charactersMax, Math.floor(characters.length / 4));
  const digest = hash("sha256", id).slice(0, digestCharacters);
  return `${printable(characters.slice(0, shown).join(""))}…${digest}`;
}

export function shownId(id: string, isFull: boolean): string {
  return isFull ? printable(id) : shortId(id);
}

/** A short id gets its own JSON field, so that no script mistakes it for an id. */
export function idField(id: string, isFull: boolean): { id: string } | { shortId: string } {
  return isFull ? { id } : { shortId: shortId(id) };
}
