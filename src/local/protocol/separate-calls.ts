/**
 * The command line of 0.11.0 has a separate verb for each call, and apps keep that command until all
 * sidecars are upgraded. A refusal would not do: its `logout` would stop halfway, and its `doctor` would
 * exit with 0 on half an examination. The release after 0.12.0 needs this file no more.
 */

import { Verb } from "./messages.ts";
import type { MsgpackReader } from "./msgpack-reader.ts";
import { bad } from "./request-rules.ts";
import type { BadRequest, CallRequest } from "./requests.ts";

/** The call's name, the number of the verb's arguments, and how to read them. */
type SeparateCall = readonly [
  name: string,
  count: number,
  read?: (reader: MsgpackReader) => unknown,
];

const separateCalls = new Map<number, SeparateCall>([
  [18, ["why", 1, (reader) => reader.text()]],
  [25, ["preload", 2, (reader) => ({ job: reader.number(), mayLoad: reader.boolean() })]],
  [
    26,
    [
      "logRemoval",
      3,
      (reader) => ({
        isOfOwner: reader.boolean(),
        count: reader.number(),
        complete: reader.boolean(),
      }),
    ],
  ],
  [28, ["peerWarnings", 0]],
  [29, ["survey", 0]],
  [35, ["whyOwner", 1, (reader) => reader.text()]],
  [36, ["logoutAll", 1, (reader) => reader.number()]],
]);

/** Returns undefined if the verb is none of those. */
export function decodeSeparateCall(
  reader: MsgpackReader,
  requestId: number,
  verb: number,
  count: number,
): CallRequest | BadRequest | undefined {
  const [name, expected, read] = separateCalls.get(verb) ?? [];
  if (name === undefined) return undefined;
  if (count !== expected) return bad(requestId, "malformedFrame", reader);
  return { requestId, verb: Verb.call, name, json: read ? JSON.stringify(read(reader)) : "" };
}
