import type { Command } from "../../arguments/command.ts";
import { soughtOptions, soughtPositional } from "../../arguments/shared-options.ts";
import { print, printError, printJson } from "../../output/output.ts";
import { withClient } from "../../sidecar-client.ts";

export const whyCommand: Command<typeof soughtOptions, { id: string }> = {
  command: "why <id>",
  options: soughtOptions,
  describe: "Show a session's history, such as why a user was logged out",
  builder: (yargs) =>
    yargs
      .positional("id", soughtPositional)
      .example("$0 why 3kQzT0aXv2", "look up a session id")
      .example("$0 why s%3A3kQzT0aXv2.c2lnbmF0dXJl", "look up an Express cookie"),
  handler: async (argv) => {
    const { json, full, socket } = argv;
    const { findStory } = await import("../../session-ids/find-session.ts");
    const { formatStory, storyJson } = await import("./story.ts");
    const { id, story, advice, isHidden } = await withClient(socket, (client) =>
      findStory(client, argv),
    );
    if (json) printJson(storyJson(story, id, full));
    else if (!isHidden) print(formatStory(story, { id, isFull: full, nowMs: Date.now() }));
    if (!json && advice !== undefined) printError(advice);
  },
};
