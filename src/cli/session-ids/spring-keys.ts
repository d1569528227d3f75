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
  const { maxInactiveInterval, lastAccessedTime } = fields;
  const idleMs = 1_000 * numberOf(maxInactiveInterval);
  const endMs = numberOf(lastAccessedTime) + idleMs;
  // Spring decides by these two fields. A slow request can make the marker again, so that proves nothing.
  if (idleMs < 0 || (idleMs > 0 && Date.now() < endMs)) return undefined;
  const story = await callSidecar(socket, "why", marker);
  if (story.state === "destroyed" || story.state === "expired") return story;
  const { nodes, node, sinceMs } = story;
  if (idleMs === 0) return { state: "destroyed", cause: "app", nodes, node, sinceMs };
  if (Number.isNaN(endMs)) return undefined;
  return { state: "expired", ended: { atMs: endMs, by: undefined }, nodes, node, sinceMs };
}

function numberOf(value: unknown): number {
  return javaNumberOf(
    value instanceof Uint8Array ? Buffer.from(value).toString("latin1") : `${value}`,
  );
}

/** Call it before the session is destroyed. It does nothing unless the session has a marker. */
export async function endMarkerOf(client: Client, id: string): Promise<void> {
  const marker = markerOf(id);
  if (!marker || !(await springFieldsOf(client, id))) return;
  // A node that cannot read the marker can still destroy the session.
  if (!(await client.get(marker).catch(() => undefined))) return;
  await client.destroy(marker, { ack: "all" });
  await delay(cleanUpMs);
}
