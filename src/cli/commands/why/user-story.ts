/** `why --owner`: a user's live sessions, and how the recent ones have ended. */
import { printable } from "../../../base/shown-text.ts";
import type { ReportOf } from "../../../daemon/operator-calls.ts";
import { callSidecar, type Story, withStories } from "../../operator-requests.ts";
import { count, isoTime } from "../../output/format.ts";
import { parallelAsksMax } from "../../session-ids/find-session.ts";
import { ownerAdvice } from "../../session-ids/owner-advice.ts";
import {
  listOfUser,
  localOnlyAdvice,
  ownerNamesOf,
  type User,
} from "../../session-ids/owner-names.ts";
import { endingText, formatStory, formatTime, storyJson } from "./story.ts";

/** The story of each live session wakes every peer. */
const sessionsMax = 16;

export interface UserStory extends ReportOf<"whyOwner"> {
  readonly sessions: readonly { readonly id: string; readonly story: Story }[];
  readonly moreSessions: boolean;
  readonly localOnly?: true | undefined;
}

export async function askUserStory(user: User): Promise<UserStory> {
  const [{ sessions, more, localOnly }, told] = await Promise.all([
    listOfUser(user, sessionsMax),
    Promise.all(ownerNamesOf(user).map((name) => callSidecar(user.socket, "whyOwner", name))),
  ]);
  return {
    sessions: await withStories(user.socket, sessions, parallelAsksMax),
    moreSessions: more,
    localOnly,
    endings: told
      .flatMap(({ endings }) => endings)
      .sort((one, other) => other.ended.atMs - one.ended.atMs),
    more: told.some((each) => each.more),
    hidesLapses: told.some((each) => each.hidesLapses) || undefined,
    nodes: told[0]?.nodes ?? [],
    silent: [...new Set(told.flatMap(({ silent }) => silent))],
    hasBackingStore: told.some((each) => each.hasBackingStore),
  };
}

/** `older` is always empty now. It stays because scripts may read it. */
export function userStoryJson({ sessions, more, ...rest }: UserStory, isFull: boolean): object {
  const live = sessions.map(({ id, story }) => storyJson(story, id, isFull));
  return { sessions: live, ...rest, older: [], moreEndings: more };
}

export function formatUserStory(
  told: UserStory,
  user: User,
  isFull: boolean,
  nowMs: number,
): string {
  const { sessions, endings } = told;
  const ofSessions = `${told.moreSessions ? "more than " : ""}${count(sessions.length, "active session")}`;
  const ofEndings = `${told.more ? "more than " : ""}${count(endings.length, "recent ending")}`;
  const ended = endings.map((ending) => {
    const session = `a session created ${isoTime(ending.createdMs)}`;
    return printable(endingText(ending, session, nowMs));
  });
  const paragraphs = [
    printable(`${user.owner} has ${ofSessions} and ${ofEndings}`),
    ended.join("\n"),
    ...sessions.map(({ id, story }) => formatStory(story, { id, isFull, nowMs })),
    remarksOn(told, nowMs).map(printable).join("\n"),
  ];
  return paragraphs.filter((text) => text !== "").join("\n\n");
}

/** Says what the answer may lack. */
function remarksOn(told: UserStory, nowMs: number): string[] {
  const { sessions, endings, nodes, silent } = told;
  const [longest] = nodes.toSorted((one, other) => one.sinceMs - other.sinceMs);
  const remarks = [
    longest &&
      `The nodes remember the endings since ${formatTime(longest.sinceMs, nowMs)}, as far back as ${longest.node} does.`,
    told.localOnly && `${localOnlyAdvice}.`,
    silent.length > 0 && `No reply from ${silent.join(", ")}, which may know more.`,
    told.hidesLapses &&
      "Expiries and evictions are not shown, since this user has too many active sessions to check them.",
    told.hasBackingStore &&
      "Sessions that expired while only the backing store held them are not shown.",
    "Sessions of Redis clients have no owner, so only the active ones in Spring's index of principals are shown. Ask for others by their cookies.",
    sessions.length + endings.length === 0 && !told.localOnly && `${ownerAdvice}.`,
  ];
  return remarks.filter((remark) => typeof remark === "string");
}
