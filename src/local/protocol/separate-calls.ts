/**
 * Release 0.11.0 has a separate verb for each call. Its command meets this sidecar, since apps keep that
 * command until all sidecars are upgraded. This command meets its sidecar, since a package does not
 * restart one that has the only copy of a session. An operator must be able to end sessions in both
 * cases. The release after 0.12.0 needs this file no more.
 */

import { type RefusalReason, Verb } from "./messages.ts";
import type { MsgpackReader } from "./msgpack-reader.ts";
import type { MsgpackWriter } from "./msgpack-writer.ts";
import { encodeFlat } from "./request-encoder.ts";
import type { CallRequest } from "./requests.ts";

type Type = "text" | "number" | "boolean";

/** The call's name, and the verb's arguments. Those with a name are the fields of the call's argument. */
const separateCalls = new Map<number, readonly [string, Readonly<Record<string, Type>>]>([
  [18, ["why", { "": "text" }]],
  [25, ["preload", { job: "number", mayLoad: "boolean" }]],
  [26, ["logRemoval", { isOfOwner: "boolean", count: "number", complete: "boolean" }]],
  [28, ["peerWarnings", {}]],
  [29, ["survey", {}]],
  [35, ["whyOwner", { "": "text" }]],
  [36, ["logoutAll", { "": "number" }]],
]);

/** Returns undefined if the verb is none of those. */
export function decodeSeparateCall(
  reader: MsgpackReader,
  requestId: number,
  verb: number,
  count: number,
): CallRequest | RefusalReason | undefined {
  const [name, types = {}] = separateCalls.get(verb) ?? [];
  if (name === undefined) return undefined;
  if (count !== Object.keys(types).length) return "malformedFrame";
  const fields = Object.fromEntries(
    Object.entries(types).map(([field, type]) => [field, reader[type]()]),
  );
  const json = count === 0 ? "" : JSON.stringify(fields[""] ?? fields);
  return { requestId, verb: Verb.call, name, json };
}

export function encodeSeparateCall(
  writer: MsgpackWriter,
  requestId: number,
  name: string,
  argument: unknown,
): void {
  const [verb, [, types]] = separateCalls.entries().find(([, [each]]) => each === name) ?? [
    Verb.call,
    [name, {}],
  ];
  const values = Object.keys(types).map((field) => (field ? Object(argument)[field] : argument));
  encodeFlat(writer, requestId, verb, ...values);
}
