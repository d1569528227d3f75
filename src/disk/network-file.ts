import { parseJson } from "../base/parse-json.ts";
import type { KnownMember } from "../core/membership/roster.ts";
import type { BlockOpener } from "./block-seal.ts";
import type { Directory } from "./directory.ts";
import { type SealFile, SmallFile } from "./small-file.ts";

/** A node's place in the network. */
export interface Place {
  readonly node: string;
  /** The node's own address, without the port. */
  readonly host: string;
  /** The configured port. */
  readonly port: number;
  /** The interface that `auto` prefers. */
  readonly link: string;
  readonly members: readonly KnownMember[];
}

export const networkFileName = "network";

/** Stores which interface a node used, and where its members were. FORMAT.md describes the file. */
export class NetworkFile {
  readonly #file: SmallFile;

  constructor(directory: Directory, seal: SealFile) {
    this.#file = new SmallFile(directory, networkFileName, seal);
  }

  /** Returns undefined if the file is missing or unreadable. */
  async read(opener: BlockOpener): Promise<Place | undefined> {
    const block = await this.#file.read(opener);
    const place = parseJson(Buffer.from(block?.content ?? []).toString()) as Place | undefined;
    const hasTexts = areTexts(place?.node, place?.host, place?.link);
    const members = place?.members;
    return hasTexts && Array.isArray(members) && members.every(isMember) ? place : undefined;
  }

  write(place: Place): Promise<void> {
    return this.#file.write(Buffer.from(JSON.stringify(place)));
  }

  invalidate(): void {
    this.#file.invalidate();
  }
}

function isMember(member: KnownMember | null): boolean {
  return areTexts(member?.name, member?.address) && Number.isFinite(member?.goneMs ?? 0);
}

function areTexts(...values: unknown[]): boolean {
  return values.every((value) => typeof value === "string");
}
