/** A sidecar of 0.12.0 lacks the verb `replace`, and its tombstones name no successor. */
import { currentIdName, ownerMarkPrefix, returnedMarkName } from "../base/stored-names.ts";
import type { Client } from "./client.ts";
import { isCutOff } from "./cutoff-note.ts";
import { SessioncastError } from "./errors.ts";
import type { OldSession } from "./old-session.ts";
import type { SessionOptions, WriteResult } from "./options.ts";

/** Does what `replace` does, in steps. Any end of the old session counts as a logout, unless it was a guest's. */
export async function replaceOnOlderSidecar(
  client: Client,
  id: string,
  values: object,
  options: SessionOptions,
  { oldId, loadedStamp, needs, ifMark, ifStamp, alias }: OldSession,
): Promise<WriteResult> {
  const old = needs === "nothing" ? undefined : await client.get(oldId);
  if (old !== undefined) {
    const isOther = (name: string) =>
      name.startsWith(ownerMarkPrefix) && name !== ifMark && !(name in values);
    if (ifMark !== undefined && Object.keys(old.attributes).some(isOther)) throw conflict();
    if (ifStamp !== undefined && ifStamp !== old.stamp) throw conflict();
  }
  const { ack } = options;
  // The confirmation of the destroy covers this write too.
  const created = await client.create(
    id,
    values,
    id === oldId ? options : { ...options, ack: "local" },
  );
  const [ended] = await Promise.all([
    id === oldId ? undefined : client.destroy(oldId, { ack }),
    loadedStamp && client.patch(id, { unset: [returnedMarkName], ack: "local" }),
  ]);
  const isLate = loadedStamp !== undefined && (await isCutOff(client, loadedStamp));
  if (isLate || ((needs === "user" || needs === "session") && ended?.applied === false)) {
    await client.destroy(id, { ack });
    if (isLate) return { ...created, applied: false };
    throw conflict();
  }
  if (alias !== undefined) {
    const lifetime = { idleMs: alias.idleMs, absoluteMs: 0 };
    await client.set(alias.id, { [currentIdName]: id }, { ...lifetime, ack: "local" });
    await client.patch(alias.id, { unset: [returnedMarkName], ack });
  }
  return created;
}

function conflict(): SessioncastError {
  return new SessioncastError(
    "SESSIONCAST_CONFLICT",
    "the session to replace has changed or ended",
  );
}
