import type { InferredOptionTypes, Options } from "yargs";
import { idPositional, jsonOption, socketOption } from "../client-session.ts";
import type { Command } from "../command.ts";
import { fullOption } from "../short-id.ts";

const options = { ...socketOption, ...jsonOption, ...fullOption } as const satisfies Record<
  string,
  Options
>;
type Arguments = InferredOptionTypes<typeof options> & { readonly id: string };

export const whyCommand: Command<Arguments> = {
  command: "why <id>",
  options,
  describe: "Tell what became of a session, as far as the nodes remember",
  builder: (yargs) =>
    yargs
      .positional("id", { ...idPositional, describe: "The session id, or its cookie" })
      .options(options)
      .example("$0 why 3kQzT0aXv2", "why a user was logged out")
      .example("$0 why s%3A3kQzT0aXv2.c2lnbmF0dXJl", "by the cookie of an Express app"),
  handler: async ({ id, socket, json, full }) => {
    const { askStory } = await import("../../client/operator-reports.ts");
    const { formatStory, idOfCookie, storyJson } = await import("../story.ts");
    const { print, printError, printJson } = await import("../output/output.ts");
    const meant = idOfCookie(id);
    const story = await askStory(socket, meant);
    if (json) printJson(storyJson(story, meant, full));
    else print(formatStory(story, { id: meant, isFull: full, nowMs: Date.now() }));
    if (!json && story.state === "unknown") {
      printError("An id includes the prefix of its store or key, as sessioncast list --full shows");
    }
  },
};
