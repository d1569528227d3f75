import type { Removal } from "../../local/protocol/requests.ts";
import { printError } from "../output/output.ts";

/** The sessions are gone by now, so a line that cannot be logged does not fail the command. */
export async function logRemoval(socket: string | undefined, removal: Removal): Promise<void> {
  const { askToLog } = await import("../../client/operator-reports.ts");
  await askToLog(socket, removal).catch((error: Error & { code?: string }) => {
    const isOlderSidecar = error.code === "SESSIONCAST_PROTOCOL";
    if (!isOlderSidecar)
      printError(`sessioncast: the sidecar has not logged this: ${error.message}`);
  });
}
