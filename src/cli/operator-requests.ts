/** Requests of the command line, for which apps have no use. */
import { decodeReport } from "../client/client.ts";
import { Connection, type Encode } from "../client/connection.ts";
import type { ListOptions } from "../client/options.ts";
import { listRequest } from "../client/request-arguments.ts";
import type { ArgumentOf, CallName, ReportOf } from "../daemon/operator-calls.ts";
import type { MsgpackReader } from "../local/protocol/msgpack-reader.ts";
import { decodeListReply } from "../local/protocol/reply-codec.ts";
import { encodeCall, encodeList } from "../local/protocol/request-encoder.ts";

export type Story = ReportOf<"why">;
export type Survey = ReportOf<"survey">;

/** The sidecar may look through all sessions. */
export const timeoutMs = 30_000;

/** Makes a call of daemon/operator-calls.ts. */
export function callSidecar<Name extends CallName>(
  socket: string | undefined,
  name: Name,
  argument: ArgumentOf<Name>,
  waitMs = timeoutMs,
): Promise<ReportOf<Name>> {
  return withConnection(socket, (connection) => call(connection, name, argument), waitMs);
}

export function askSurvey(socket: string | undefined, waitMs?: number): Promise<Survey> {
  return callSidecar(socket, "survey", undefined, waitMs);
}

/** Adds to each item what the nodes know of the life of its session. It asks about `atOnce` of them at a time. */
export function withStories<Item extends { readonly id: string }>(
  socket: string | undefined,
  items: readonly Item[],
  atOnce: number,
): Promise<(Item & { story: Story })[]> {
  return withConnection(socket, async (connection) => {
    const ask = async (item: Item) => ({ ...item, story: await call(connection, "why", item.id) });
    const told = [];
    for (let at = 0; at < items.length; at += atOnce)
      told.push(...(await Promise.all(items.slice(at, at + atOnce).map(ask))));
    return told;
  });
}

/** A page of `list` with the owners. */
export async function askPage(socket: string | undefined, options: ListOptions) {
  const query = { ...listRequest(options), withOwners: true };
  const encode: Encode = (writer, requestId) => encodeList(writer, requestId, query);
  const page = await withConnection(socket, (connection) =>
    connection.request(encode, (reader) => decodeListReply(reader, query)),
  );
  const sessions = page.sessions.map(({ id, expiresAtMs, owner }) => {
    return { id, expiresAt: expiresAtMs || undefined, owner };
  });
  return page.cursor === "" ? { sessions } : { sessions, cursor: page.cursor };
}

/** The sidecar makes the report by the same table, so its type needs no check. */
async function call<Name extends CallName>(
  connection: Connection,
  name: Name,
  argument: ArgumentOf<Name>,
): Promise<ReportOf<Name>> {
  const json = JSON.stringify(argument) ?? "";
  const encode: Encode = (writer, requestId) => encodeCall(writer, requestId, { name, json });
  const decode = (reader: MsgpackReader) => (reader.nil() ? undefined : decodeReport(reader));
  return (await connection.request(encode, decode)) as ReportOf<Name>;
}

async function withConnection<T>(
  socket: string | undefined,
  work: (connection: Connection) => Promise<T>,
  waitMs = timeoutMs,
): Promise<T> {
  const connection = new Connection({ path: socket, timeoutMs: waitMs });
  try {
    return await work(connection);
  } finally {
    connection.close();
  }
}
