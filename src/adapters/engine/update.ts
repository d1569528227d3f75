import { codeOf } from "../../base/error-code.ts";
import type { Client, SessionOptions, WriteResult } from "../../client/connect.ts";
import { asUpdate, canUpdate } from "../../client/store-switches.ts";
import { ignoreConflict } from "./ignored-errors.ts";
import { ownerMarksIn } from "./owner-marks.ts";

/** Whether `update` is one request. Otherwise other operations on the session must wait for it. */
export function updatesAtOnce(client: Client): boolean {
  return Reflect.get(client, canUpdate) === true;
}

/**
 * Replaces the attributes and the owner of a live session. With `ifMark`, it writes nothing and returns
 * undefined if the session has an owner mark other than that one and the one in `values`.
 */
export async function update(
  client: Client,
  id: string,
  values: object,
  options: Pick<SessionOptions, "idleMs" | "owner" | "ack">,
  ifMark: string | undefined,
): Promise<WriteResult | undefined> {
  // A spread that gains a property would get a new shape each time.
  const ofUpdate = { idleMs: options.idleMs, owner: options.owner, ack: options.ack };
  Object(ofUpdate)[asUpdate] = { ifMark };
  try {
    if (updatesAtOnce(client)) return await client.set(id, values, ofUpdate);
  } catch (error) {
    // The request may have opened the connection to a sidecar that has been rolled back.
    const isUnknownOption = codeOf(error) === "SESSIONCAST_INVALID" && !updatesAtOnce(client);
    if (!isUnknownOption) return ignoreConflict(error);
  }
  // A sidecar of 0.11.0 needs several requests for the same, between which another save may come.
  const stored = await client.get(id);
  if (stored === undefined) return { applied: false, stamp: undefined, confirmations: undefined };
  const isOther = (mark: string) => mark !== ifMark && !(mark in values);
  if (ifMark !== undefined && ownerMarksIn(stored).keys().some(isOther)) return undefined;
  const result = await client.set(id, values, options);
  if (options.owner !== undefined || stored.owner === undefined || !result.applied) return result;
  return client.patch(id, { owner: null, ack: options.ack });
}
