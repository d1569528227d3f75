import { parseJson } from "../base/parse-json.ts";
import { isText } from "../base/shapes.ts";
import type { KnownMember } from "../core/membership/known-member.ts";
import type { BlockOpener } from "./block-seal.ts";
import type { SmallFile } from "./small-file.ts";

/** A node's place in the network. */
export interface Place {
  readonly node: string;
  /** The node's own address, without the port. */
  readonly host: string;
  /** The configured port. */
  readonly port: number;
  /** The interface that `auto` prefers, or "" if it has none yet. */
  readonly link: string;
  readonly members: readonly KnownMember[];
}

export const networkFileName = "network";

/** Reads which interface a node used and where its members were, if it can; see FORMAT.md. */
export async function readPlace(file: SmallFile, opener: BlockOpener): Promise<Place | undefined> {
  const block = await file.read(opener);
  const place = parseJson(Buffer.from(block?.content ?? []).toString()) as Place | undefined;
  const hasTexts = [place?.node, place?.host, place?.link].every(isText);
  const members = place?.members;
  return hasTexts && Array.isArray(members) && members.every(isMember) ? place : undefined;
}

export function writePlace(file: SmallFile, place: Place): Promise<void> {
  return file.write(Buffer.from(JSON.stringify(place)));
}

function isMember(member: KnownMember | null): boolean {
  return isText(member?.name) && isText(member.address) && Number.isFinite(member.goneMs ?? 0);
}
