/** Requests of the command line, for which the sidecar asks all nodes. Apps have no use for them. */
import { encodePreload, encodeWhy } from "../local/protocol/request-encoder.ts";
import { decodeReport } from "./client.ts";
import { Connection } from "./connection.ts";

type Report = Record<string, unknown>;

/** The sidecar may look through all sessions. */
const timeoutMs = 30_000;

/** What the nodes know of the life of a session. */
export function askStory(socket: string | undefined, id: string): Promise<Report> {
  return ask(socket, (writer, requestId) => encodeWhy(writer, requestId, id));
}

/** How far the nodes have come with measuring or loading the backing store. */
export function askPreload(socket: string | undefined, job: number, mayLoad: boolean) {
  return ask(socket, (writer, requestId) => encodePreload(writer, requestId, { job, mayLoad }));
}

async function ask(
  socket: string | undefined,
  encode: Parameters<Connection["request"]>[0],
): Promise<Report> {
  const nothing = () => {};
  const listeners = { connected: nothing, disconnected: nothing, event: nothing };
  const connection = new Connection({ path: socket, timeoutMs, trackCountMax: 0, ...listeners });
  try {
    return await connection.request(encode, decodeReport);
  } finally {
    connection.close();
  }
}
