import type { Command } from "../../arguments/command.ts";
import { idPositional, sessionOptions, stringOption } from "../../arguments/shared-options.ts";
import { print, printError, printJson } from "../../output/output.ts";

/** A sidecar asks its peers about at most this many ids at a time; see `censusesMax`. */
const parallelAsksMax = 16;

const options = {
  ...sessionOptions,
  prefix: stringOption("The prefix that the app's store uses"),
} as const;

export const whyCommand: Command<typeof options, { id: string }> = {
  command: "why <id>",
  options,
  describe: "Show a session's history, such as why a user was logged out",
  builder: (yargs) =>
    yargs
      .positional("id", { ...idPositional, describe: "The session id, or its cookie" })
      .example("$0 why 3kQzT0aXv2", "look up a session id")
      .example("$0 why s%3A3kQzT0aXv2.c2lnbmF0dXJl", "look up an Express cookie"),
  handler: async ({ id, socket, json, full, prefix }) => {
    const { askStory } = await import("../../../client/operator-reports.ts");
    const { idsOfCookie } = await import("./cookie-ids.ts");
    const { formatStory, storyJson } = await import("./story.ts");
    const ask = async (key: string) => ({ key, story: await askStory(socket, key) });
    const [first = id, ...others] = idsOfCookie(id, prefix);
    let found = await ask(first);
    while (found.story.state === "unknown" && others.length > 0) {
      const batch = await Promise.all(others.splice(0, parallelAsksMax).map(ask));
      found = batch.find(({ story }) => story.state !== "unknown") ?? found;
    }
    const { key, story } = found;
    if (json) printJson(storyJson(story, key, full));
    else print(formatStory(story, { id: key, isFull: full, nowMs: Date.now() }));
    if (!json && story.state === "unknown") {
      printError("An id includes the prefix of its store or Redis key. Pass that with --prefix");
    }
  },
};
