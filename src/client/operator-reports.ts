/** Requests of the command line, for which apps have no use. */
import { Verb } from "../local/protocol/messages.ts";
import type { MsgpackReader } from "../local/protocol/msgpack-reader.ts";
import { decodeListReply, decodeNilReply } from "../local/protocol/reply-codec.ts";
import {
  encodeList,
  encodeLogoutAll,
  encodeLogRemoval,
  encodePlain,
  encodePreload,
  encodeWhy,
  encodeWhyOwner,
} from "../local/protocol/request-encoder.ts";
import type { Removal } from "../local/protocol/requests.ts";
import { decodeReport } from "./client.ts";
import { Connection, type Encode } from "./connection.ts";
import type { ListOptions } from "./options.ts";
import { listRequest } from "./request-arguments.ts";

type Report = Record<string, unknown>;

/** The sidecar may look through all sessions. */
const timeoutMs = 30_000;

/** What the nodes know of the lives of these sessions. It asks about `atOnce` of them at a time. */
export async function askStories(
  socket: string | undefined,
  ids: readonly string[],
  atOnce: number,
): Promise<Report[]> {
  const connection = new Connection({ path: socket, timeoutMs });
  const askOne = (id: string) =>
    connection.request((writer, requestId) => encodeWhy(writer, requestId, id), decodeReport);
  const stories: Report[] = [];
  try {
    for (let at = 0; at < ids.length; at += atOnce) {
      stories.push(...(await Promise.all(ids.slice(at, at + atOnce).map(askOne))));
    }
    return stories;
  } finally {
    connection.close();
  }
}

/** What the peers have refused or dropped of their apps' commands. */
export function askPeerWarnings(socket: string | undefined): Promise<Report> {
  const encode: Encode = (writer, requestId) => encodePlain(writer, requestId, Verb.peerWarnings);
  return ask(socket, encode, decodeReport);
}

/** How the sessions of an owner have ended. */
export function askOwnerStory(socket: string | undefined, owner: string): Promise<Report> {
  const encode: Encode = (writer, requestId) => encodeWhyOwner(writer, requestId, owner);
  return ask(socket, encode, decodeReport);
}

/** How apps keep their sessions, and the sidecar's settings. */
export function askSurvey(socket: string | undefined, waitMs?: number): Promise<Report> {
  const encode: Encode = (writer, requestId) => encodePlain(writer, requestId, Verb.survey);
  return ask(socket, encode, decodeReport, waitMs);
}

/** How far the nodes have come with measuring or loading the backing store. */
export function askPreload(socket: string | undefined, job: number, mayLoad: boolean) {
  const encode: Encode = (writer, requestId) => encodePreload(writer, requestId, { job, mayLoad });
  return ask(socket, encode, decodeReport);
}

/** Logs everybody out if `job` is 0. The report tells how far the job has come. */
export function askLogoutAll(socket: string | undefined, job: number): Promise<Report> {
  const encode: Encode = (writer, requestId) => encodeLogoutAll(writer, requestId, job);
  return ask(socket, encode, decodeReport);
}

/** Has the sidecar log what a command has deleted. */
export function askToLog(socket: string | undefined, removal: Removal): Promise<void> {
  const encode: Encode = (writer, requestId) => encodeLogRemoval(writer, requestId, removal);
  return ask(socket, encode, decodeNilReply);
}

/** A page of `list` with the owners. */
export async function askPage(socket: string | undefined, options: ListOptions) {
  const query = { ...listRequest(options), withOwners: true };
  const encode: Encode = (writer, requestId) => encodeList(writer, requestId, query);
  const page = await ask(socket, encode, (reader) => decodeListReply(reader, query));
  const sessions = page.sessions.map(({ id, expiresAtMs, owner }) => {
    return { id, expiresAt: expiresAtMs || undefined, owner };
  });
  return page.cursor === "" ? { sessions } : { sessions, cursor: page.cursor };
}

async function ask<T>(
  socket: string | undefined,
  encode: Encode,
  decode: (reader: MsgpackReader) => T,
  waitMs = timeoutMs,
): Promise<T> {
  const connection = new Connection({ path: socket, timeoutMs: waitMs });
  try {
    return await connection.request(encode, decode);
  } finally {
    connection.close();
  }
}
