import { assign } from "../base/assign.ts";
import type { MsgpackReader } from "../local/protocol/msgpack-reader.ts";
import { decodeGetReply } from "../local/protocol/reply-codec.ts";
import { stampText } from "./stamp-text.ts";
import { attributesApart, onlyAttributes } from "./store-switches.ts";
import { unpackValue } from "./values.ts";

export interface Session<T extends object = Record<string, unknown>> {
  readonly id: string;
  readonly attributes: T;
  /** Identifies the session's latest write. Equal stamps mean equal content. */
  readonly stamp: string;
  /** The expiry time in milliseconds since 1970, or undefined if the session never expires. */
  readonly expiresAt: number | undefined;
  /** The session's user, or undefined if it has none. */
  readonly owner: string | undefined;
}

type Switches = { readonly [attributesApart]?: string; readonly [onlyAttributes]?: string };

/** Returns the session, or undefined if the reply says that it does not exist. */
export function decodeSession(
  id: string,
  reader: MsgpackReader,
  switches: Switches = {},
): Session | undefined {
  const { [attributesApart]: prefixApart, [onlyAttributes]: only } = switches;
  const attributes: Record<string, unknown> = {};
  const apart = prefixApart === undefined ? undefined : new Map<string, unknown>();
  const reply = decodeGetReply(reader, (name, buffer, start, end) => {
    if (only !== undefined && !name.startsWith(only)) return;
    const value = unpackValue(name, buffer, start, end);
    if (prefixApart !== undefined && name.startsWith(prefixApart)) apart?.set(name, value);
    else if (name === "__proto__") assign(attributes, name, value);
    else attributes[name] = value;
  });
  if (reply === undefined) return undefined;
  const session = {
    id,
    attributes,
    stamp: stampText(reply.stamp),
    expiresAt: reply.expiresAtMs === 0 ? undefined : reply.expiresAtMs,
    owner: reply.owner,
  };
  if (apart !== undefined) Object(session)[attributesApart] = apart;
  return session;
}
