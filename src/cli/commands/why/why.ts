import { type Command, UsageError } from "../../arguments/command.ts";
import { soughtOptions, soughtPositional, stringOption } from "../../arguments/shared-options.ts";
import { print, printError, printJson } from "../../output/output.ts";
import type { Sought } from "../../session-ids/find-session.ts";
import type { User } from "../../session-ids/owner-names.ts";
import { withClient } from "../../sidecar-client.ts";

const options = {
  ...soughtOptions,
  owner: stringOption("Show this user's sessions and recent endings, in place of one session"),
} as const;

interface Shown {
  readonly json: boolean;
  readonly full: boolean;
}

export const whyCommand: Command<typeof options, { id: string | undefined }> = {
  command: "why [id]",
  options,
  describe: "Show a session's history, such as why a user was logged out",
  builder: (yargs) =>
    yargs
      .positional("id", { ...soughtPositional, demandOption: false })
      .example("$0 why --owner ada", "look up a user")
      .example("$0 why 3kQzT0aXv2", "look up a session id")
      .example("$0 why s%3A3kQzT0aXv2.c2lnbmF0dXJl", "look up an Express cookie"),
  handler: async (argv) => {
    const { id, owner } = argv;
    if (id !== undefined && owner === undefined) await showSession({ ...argv, id });
    else if (id === undefined && owner !== undefined) await showUser({ ...argv, owner });
    else throw new UsageError("why needs either a session's id or cookie, or --owner with a user");
  },
};

async function showSession(sought: Sought & Shown): Promise<void> {
  const { json, full, socket } = sought;
  const { findStory } = await import("../../session-ids/find-session.ts");
  const { formatStory, storyJson } = await import("./story.ts");
  const { id, story, advice, isHidden } = await withClient(socket, (client) =>
    findStory(client, sought),
  );
  if (json) printJson(storyJson(story, id, full));
  else if (!isHidden) print(formatStory(story, { id, isFull: full, nowMs: Date.now() }));
  if (json || advice === undefined) return;
  if (story.state === "unknown" && !isHidden)
    printError("To look up a user, run sessioncast why --owner USER");
  printError(advice);
}

async function showUser(user: User & Shown): Promise<void> {
  const { askUserStory, formatUserStory, userStoryJson } = await import("./user-story.ts");
  const story = await askUserStory(user);
  if (user.json) printJson(userStoryJson(story, user.full));
  else print(formatUserStory(story, user, user.full, Date.now()));
}
