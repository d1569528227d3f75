import type { Client, SessionOptions, WriteResult } from "../../client/connect.ts";
import { asUpdate } from "../../client/store-switches.ts";
import { ignoreConflict } from "./ignored-errors.ts";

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
    return await client.set(id, values, ofUpdate);
  } catch (error) {
    return ignoreConflict(error);
  }
}
