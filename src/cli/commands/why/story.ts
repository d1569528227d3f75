import { printable } from "../../../base/shown-text.ts";
import type { Story } from "../../operator-requests.ts";
import { formatDuration, isoTime } from "../../output/format.ts";
import { formatEnd } from "../../output/session-output.ts";
import { idField, shownId } from "../../output/short-id.ts";
import { formatPairs } from "../../output/table.ts";
import type { LockedStory } from "../../session-ids/find-session.ts";

export interface ShownStory {
  readonly id: string;
  readonly isFull: boolean;
  readonly nowMs: number;
}

/** The id in `movedTo` is shortened too, because it is as secret as the session's own. */
export function storyJson({ movedTo, ...story }: Story, id: string, isFull: boolean): object {
  const moved = typeof movedTo === "string" ? { movedTo: idField(movedTo, isFull) } : {};
  return { ...idField(id, isFull), ...story, ...moved };
}

const storedWords: Readonly<Record<NonNullable<Story["stored"]>, string>> = {
  held: "has it",
  absent: "does not have it",
  silent: "has not answered",
};

type Cause = NonNullable<Story["cause"]>;

/** The end of a session, or one of an owner's endings. */
type Ending = Pick<Story, "ended" | "cause" | "isFlushed" | "isRenamed" | "movedTo"> & {
  readonly state: Story["state"] | "evicted" | "disowned";
};

const causeWords: Readonly<Record<Cause, string>> = {
  app: "by the app, at a logout or a new login",
  logout_everywhere: `by the app's "log out everywhere"`,
  operator: "by an operator's command",
  operator_all: "by an operator's command, sessioncast logout --all",
  unknown: "the cause is no longer known, or that node does not tell it",
};

export function formatStory(story: LockedStory, shown: ShownStory): string {
  const { created, written, usedMs, endsMs, state, nodes } = story;
  const time = (atMs: number) => formatTime(atMs, shown.nowMs);
  const mark = (of: LockedStory["lock"] | Story["created"]) =>
    of?.atMs ? `${time(of.atMs)}, on ${of.by ?? "an unknown node"}` : undefined;
  const names = (having: keyof Story["nodes"]) => nodes[having].join(", ");
  const end = state === "alive" ? formatEnd(endsMs ?? 0, shown.nowMs) : undefined;
  const facts = Object.entries({
    created: mark(created),
    written: mark(written),
    used: usedMs ? time(usedMs) : undefined,
    ends: created === undefined ? undefined : end,
    locked: story.lock && `${mark(story.lock)}: other requests of this session wait`,
    "held by": state === "alive" ? names("held") : undefined,
    "backing store": story.stored && storedWords[story.stored],
    "evicted on": names("evicted"),
    "no reply from": names("silent"),
  }).flatMap(([title, text]) => (text ? [[title, printable(text)] as const] : []));
  const table = facts.length === 0 ? [] : [formatPairs(facts)];
  return [printable(headingOf(story, shown)), ...table].join("\n");
}

function headingOf(story: Story, { id: own, isFull, nowMs }: ShownStory): string {
  const { state, movedTo, node, nodes, sinceMs } = story;
  const silent = nodes.silent.join(", ");
  const id = shownId(own, isFull);
  if (state === "alive") return `${id} is active`;
  if (state === "expired" || state === "destroyed") {
    const successor = typeof movedTo === "string" ? `: ${shownId(movedTo, isFull)}` : "";
    return endingText(story, id, nowMs) + successor;
  }
  if (story.stored === "silent") return `no node knows ${id}: it may be in the backing store`;
  if (silent !== "") return `no reachable node knows ${id}: it may be on ${silent}`;
  return (
    `no node has heard of ${id} since ${formatTime(sinceMs, nowMs)}: it ended ` +
    `earlier or never existed. That is as far back as ${node} remembers`
  );
}

/** Says how a session has ended. `session` is the subject of the sentence. */
export function endingText(story: Ending, session: string, nowMs: number): string {
  const { atMs, by } = story.ended ?? {};
  const when = formatTime(atMs ?? 0, nowMs);
  const whenAndWhere = `${when} on ${by ?? "an unknown node"}`;
  const cause = causeWords[story.cause ?? "unknown"];
  switch (story.state) {
    case "expired":
      return atMs === undefined ? `${session} has expired just now` : `${session} expired ${when}`;
    case "evicted":
      return `${session} was evicted ${whenAndWhere}: memory was full, and no node that has replied holds it`;
    case "disowned":
      return `${session} lost its user ${whenAndWhere}: ${cause}`;
    default:
      if (story.isFlushed === true)
        return `${session} was flushed ${whenAndWhere}: a Redis client sent FLUSHDB or FLUSHALL, as when an app clears its cache`;
      if (story.isRenamed === true || typeof story.movedTo === "string")
        return `${session} got a new id ${whenAndWhere}, as at a login`;
      return `${session} was destroyed${atMs === undefined ? "" : ` ${whenAndWhere}`}: ${cause}`;
  }
}

/** Shows the time in the log's format, and how long ago it was. */
export function formatTime(atMs: number, nowMs: number): string {
  return `${isoTime(atMs)} (${formatDuration(Math.max(0, nowMs - atMs))} ago)`;
}
