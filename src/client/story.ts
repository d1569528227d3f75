import { encodeWhy } from "../local/protocol/request-encoder.ts";
import { decodeReport } from "./client.ts";
import { Connection } from "./connection.ts";

/** The sidecar asks all nodes, and may look through all sessions. */
const timeoutMs = 30_000;

/** What the nodes know of the life of a session; for operators, so that no client has it. */
export async function askStory(
  socket: string | undefined,
  id: string,
): Promise<Record<string, unknown>> {
  const nothing = () => {};
  const listeners = { connected: nothing, disconnected: nothing, event: nothing };
  const connection = new Connection({ path: socket, timeoutMs, trackCountMax: 0, ...listeners });
  try {
    return await connection.request(
      (writer, requestId) => encodeWhy(writer, requestId, id),
      decodeReport,
    );
  } finally {
    connection.close();
  }
}
