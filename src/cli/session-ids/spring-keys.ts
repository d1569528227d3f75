/**
 * Spring's indexed repository keeps one session in two keys. The hash is the session. The marker is an
 * empty key, whose end tells the apps that the session has ended. The apps then read the hash to clean
 * the user's index, so Spring keeps the hash of an ended session for five minutes.
 */
import { setTimeout as delay } from "node:timers/promises";
import type { Client, Session } from "../../client/connect.ts";
import { javaNumberOf, springKeys } from "../../local/redis/key-facts.ts";
import { callSidecar, type Story } from "../operator-requests.ts";

/** How long `destroy` lets the apps read the hash. A later app leaves a dead id in the index, which Spring skips. */
const cleanUpMs = 1_000;

/** Returns the id of the hash for that of a marker, and any other id unchanged. */
export function withoutMarker(id: string): string {
  const hash = id.replace(springKeys.expiresInfix, springKeys.infix);
  return markerOf(hash) === id ? hash : id;
}

/** Returns the fields of a live hash of Spring. Another app may have keys with the same names. */
export async function springFieldsOf(
  client: Client,
  id: string,
): Promise<Session["attributes"] | undefined> {
  const session = markerOf(id) && (await client.get(id).catch(() => undefined));
  return session && "creationTime" in session.attributes ? session.attributes : undefined;
}

function markerOf(id: string): string | undefined {
  const [start] = springKeys.session.exec(id) ?? [];
  return start && `${start}expires:${id.slice(start.length)}`;
}

/** If this is the hash of a session that Spring takes for ended, returns the story of that end. */
export async function springEndOf(
  client: Client,
  socket: string | undefined,
  id: string,
): Promise<Story | undefined> {
  const [marker, fields] = [markerOf(id), await springFieldsOf(client, id)];
  if (!marker || !fields) return undefined;
  // A slow request can make the marker again, so that proves nothing.
  const endMs = endMsOf(fields);
  if (Date.now() < endMs) return undefined;
  const story = await callSidecar(socket, "why", marker);
  if (story.state === "destroyed" || story.state === "expired") return story;
  const { nodes, node, sinceMs } = story;
  if (endMs === 0) return { state: "destroyed", cause: "app", nodes, node, sinceMs };
  if (Number.isNaN(endMs)) return undefined;
  return { state: "expired", ended: { atMs: endMs, by: undefined }, nodes, node, sinceMs };
}

/** When Spring takes the session for ended: 0 after a logout, and NaN with an unknown serializer. */
export function endMsOf({ maxInactiveInterval, lastAccessedTime }: Session["attributes"]): number {
  const idleMs = 1_000 * numberOf(maxInactiveInterval);
  if (idleMs < 0) return Number.POSITIVE_INFINITY;
  return idleMs === 0 ? 0 : numberOf(lastAccessedTime) + idleMs;
}

/** Returns 0 in the form of that `Integer`. Java's serialization has the number in its last four bytes. */
function zeroLike({ maxInactiveInterval: integer }: Session["attributes"]): unknown {
  if (!(integer instanceof Uint8Array)) return `${integer}`.replace(/-?\d+/, "0");
  return Buffer.from(integer).fill(0, integer.length - 4);
}

function numberOf(value: unknown): number {
  return javaNumberOf(
    value instanceof Uint8Array ? Buffer.from(value).toString("latin1") : `${value}`,
  );
}

/** Destroys a session of any app, after its marker if it has one. Returns whether it existed. */
export async function endSession(client: Client, id: string): Promise<boolean> {
  await endMarkerOf(client, id);
  return (await client.destroy(id, { ack: "all" })).applied;
}

async function endMarkerOf(client: Client, id: string): Promise<void> {
  const [marker, fields] = [markerOf(id), await springFieldsOf(client, id)];
  if (!marker || !fields) return;
  // A node that cannot read the marker, or cannot write, can still destroy the session.
  if (!(await client.get(marker).catch(() => undefined))) return;
  // Spring ends a session in this way too. Else an interrupted command would leave it valid, but in no index.
  if (!Number.isNaN(endMsOf(fields)))
    await client.patch(id, { set: { maxInactiveInterval: zeroLike(fields) } }).catch(() => {});
  await client.destroy(marker, { ack: "all" });
  await delay(cleanUpMs);
}
