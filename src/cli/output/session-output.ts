import { printable } from "../../base/shown-text.ts";
import type { Session } from "../../client/connect.ts";
import { formatDuration } from "./format.ts";
import { withoutTokens } from "./hidden-tokens.ts";
import { jsonValue, print, printError } from "./output.ts";
import { idField, shownId } from "./short-id.ts";
import { formatPairs } from "./table.ts";

export function sessionJson(session: Session, isFull: boolean): object {
  const { id, ...rest } = session;
  return { ...idField(id, isFull), ...rest, attributes: shownAttributes(session, isFull) };
}

function shownAttributes({ id, attributes }: Session, isFull: boolean): object {
  return isFull ? attributes : withoutTokens(id, { ...attributes });
}

export function printSession(session: Session, isFull: boolean): void {
  const attributes = Object.entries(shownAttributes(session, isFull)).sort(([left], [right]) =>
    left < right ? -1 : 1,
  );
  const lines: (readonly [string, string])[] = [
    ["session", shownId(session.id, isFull)],
    ...(session.owner === undefined ? [] : [["owner", printable(session.owner)] as const]),
    ["ends", formatEnd(session.expiresAt, Date.now())],
    ["attributes", attributes.length === 0 ? "none" : String(attributes.length)],
  ];
  print(formatPairs(lines));
  const values = attributes.map(([name, value]) => [printable(name), formatJson(value)] as const);
  if (values.length > 0) print(formatPairs(values, "  "));
}

export function printNoSession(id: string, isFull: boolean, advice?: string): void {
  const next = advice === undefined ? "; sessioncast list shows those held here" : `. ${advice}`;
  printError(`sessioncast: there is no session ${shownId(id, isFull)}${next}`);
}

/** 0, Infinity and undefined all mean that the session never expires. */
export function formatEnd(expiresAt: number | Date | undefined, nowMs: number): string {
  const expiresAtMs = Number(expiresAt ?? 0);
  if (expiresAtMs === 0 || !Number.isFinite(expiresAtMs)) return "never";
  const leftMs = Math.max(0, expiresAtMs - nowMs);
  // The time is rounded up to whole seconds, so that `--idle 30m` shows 30m and not 29m 59s.
  return `in ${formatDuration(leftMs < 1_000 ? leftMs : Math.ceil(leftMs / 1_000) * 1_000)}`;
}

function formatJson(value: unknown): string {
  return printable(JSON.stringify(value, jsonValue) ?? "undefined");
}
