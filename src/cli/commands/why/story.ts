import { printable } from "../../../base/shown-text.ts";
import { type Fields, numberOf, recordOf, textsOf } from "../../../monitor/report-fields.ts";
import { formatDuration } from "../../output/format.ts";
import { formatEnd } from "../../output/session-output.ts";
import { idField, shownId } from "../../output/short-id.ts";
import { formatPairs } from "../../output/table.ts";

export interface ShownStory {
  readonly id: string;
  readonly isFull: boolean;
  readonly nowMs: number;
}

/** The id in `movedTo` is shortened too, because it is as secret as the session's own. */
export function storyJson({ movedTo, ...story }: Fields, id: string, isFull: boolean): object {
  const moved = typeof movedTo === "string" ? { movedTo: idField(movedTo, isFull) } : {};
  return { ...idField(id, isFull), ...story, ...moved };
}

const storedWords: Readonly<Record<string, string>> = {
  held: "has it",
  absent: "does not have it",
  silent: "has not answered",
};

export function formatStory(story: Fields, shown: ShownStory): string {
  const { created, written, usedMs, endsMs, state, nodes } = story;
  const time = (atMs: unknown) => formatTime(numberOf(atMs), shown.nowMs);
  const mark = (of: unknown) => {
    const { atMs, by } = recordOf(of);
    return atMs === undefined ? undefined : `${time(atMs)}, on ${by ?? "an unknown node"}`;
  };
  const names = (having: string) => textsOf(recordOf(nodes)[having]).join(", ") || undefined;
  const end = state === "alive" ? formatEnd(numberOf(endsMs), shown.nowMs) : undefined;
  const lines: readonly (readonly [string, string | undefined])[] = [
    ["created", mark(created)],
    ["written", mark(written)],
    ["used", numberOf(usedMs) === 0 ? undefined : time(usedMs)],
    ["ends", created === undefined ? undefined : end],
    ["locked", story.lock ? `${mark(story.lock)}: other requests of this session wait` : undefined],
    ["held by", state === "alive" ? names("held") : undefined],
    ["backing store", storedWords[String(story.stored)]],
    ["evicted on", names("evicted")],
    ["no reply from", names("silent")],
  ];
  const listed = lines.flatMap(([title, text]) =>
    text === undefined ? [] : [[title, text] as const],
  );
  const table =
    listed.length === 0 ? [] : [formatPairs(listed.map(([t, text]) => [t, printable(text)]))];
  return [printable(headingOf(story, shown)), ...table].join("\n");
}

function headingOf(story: Fields, shown: ShownStory): string {
  const { state, ended, movedTo, node, nodes, sinceMs } = story;
  const silent = textsOf(recordOf(nodes).silent).join(", ");
  const { isFull, nowMs } = shown;
  const id = shownId(shown.id, isFull);
  const { atMs, by } = recordOf(ended);
  const when = formatTime(numberOf(atMs), nowMs);
  const where = by ?? "an unknown node";
  switch (state) {
    case "alive":
      return `${id} is active`;
    case "expired":
      return atMs === undefined ? `${id} has expired just now` : `${id} expired ${when}`;
    case "destroyed": {
      if (story.isFlushed === true)
        return `${id} was flushed ${when} on ${where}: a Redis client sent FLUSHDB or FLUSHALL, as when an app clears its cache`;
      const moved = `${id} got a new id ${when} on ${where}, as at a login`;
      if (typeof movedTo === "string") return `${moved}: ${shownId(movedTo, isFull)}`;
      if (story.isRenamed === true) return moved;
      return (
        `${id} was destroyed ${when} on ${where}: by a logout, a command, or a move to a ` +
        "new id that has since ended too"
      );
    }
    default:
      if (story.stored === "silent") return `no node knows ${id}: it may be in the backing store`;
      if (silent !== "") return `no reachable node knows ${id}: it may be on ${silent}`;
      return (
        `no node has heard of ${id} since ${formatTime(numberOf(sinceMs), nowMs)}: it ended ` +
        `earlier or never existed. That is as far back as ${node} remembers`
      );
  }
}

/** Shows the time in the log's format, and how long ago it was. */
function formatTime(atMs: number, nowMs: number): string {
  const time = new Date(atMs).toISOString().replace(/\.\d+/, "");
  return `${time} (${formatDuration(Math.max(0, nowMs - atMs))} ago)`;
}
