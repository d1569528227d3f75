/** The question for an owner's sessions, and its answer; see section 18 of protocol/PROTOCOL.md. */

import { parseJson } from "../../base/parse-json.ts";
import type { Value } from "../../session/record.ts";
import { limits } from "./limits.ts";

export interface OwnerQuestion {
  readonly owner: Value;
  /** Only later ids are wanted. */
  readonly after: string;
}

export interface OwnerPage {
  /** The first ids in their order. If there are `ownerPageIds`, more may follow. */
  readonly ids: readonly string[];
  /** Whether the sender is ready, and knows of no acknowledged write that it lacks. */
  readonly isCurrent: boolean;
  /** Whether the sender holds every session that it knows of. */
  readonly holdsAll: boolean;
}

export const encodeOwnerQuestion: (question: OwnerQuestion) => Uint8Array = encode;
export const encodeOwnerPage: (page: OwnerPage) => Uint8Array = encode;

/** Returns undefined if the bytes are no such question. */
export function decodeOwnerQuestion(bytes: Uint8Array): OwnerQuestion | undefined {
  const { owner, after } = decode(bytes);
  return typeof owner === "string" && typeof after === "string" ? { owner, after } : undefined;
}

/** Returns undefined if the bytes are no page, or if it has an id that `isWanted` rejects. */
export function decodeOwnerPage(
  bytes: Uint8Array,
  isWanted: (id: string) => boolean,
): OwnerPage | undefined {
  const { ids, isCurrent, holdsAll } = decode(bytes);
  if (!Array.isArray(ids) || ids.length > limits.ownerPageIds) return undefined;
  if (!ids.every((id) => typeof id === "string" && isWanted(id))) return undefined;
  return { ids, isCurrent: isCurrent === true, holdsAll: holdsAll === true };
}

/** JSON in ASCII, since the core has no text encoder. */
function encode(value: object): Uint8Array {
  const escaped = (letter: string) => `\\u${letter.charCodeAt(0).toString(16).padStart(4, "0")}`;
  const text = JSON.stringify(value).replace(/[^ -~]/g, escaped);
  return Uint8Array.from(text, (letter) => letter.charCodeAt(0));
}

function decode(bytes: Uint8Array): Record<string, unknown> {
  return Object(parseJson(Array.from(bytes, (byte) => String.fromCharCode(byte)).join("")));
}
