import { cutoffName, cutoffNoteId } from "../base/stored-names.ts";
import type { Client } from "./client.ts";
import { ignoreOutage } from "./ignored-errors.ts";
import { parseStamp } from "./stamp-text.ts";

/** Whether `logout --all` has ended the session that was loaded with this stamp. In an outage it says no. */
export async function isCutOff(client: Client, loadedStamp: string): Promise<boolean> {
  const note = await client.get(cutoffNoteId).catch(ignoreOutage);
  return parseStamp("the stamp", loadedStamp).time < Number(note?.attributes[cutoffName]);
}
