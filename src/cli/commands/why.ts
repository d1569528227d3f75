import type { InferredOptionTypes, Options } from "yargs";
import { idPositional, jsonOption, socketOption } from "../client-session.ts";
import type { Command } from "../command.ts";
import { fullOption } from "../short-id.ts";

const options = {
  ...socketOption,
  ...jsonOption,
  ...fullOption,
  prefix: { type: "string", requiresArg: true, describe: "The option prefix of the app's store" },
} as const satisfies Record<string, Options>;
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
  handler: async ({ id, socket, json, full, prefix }) => {
    const { askStory } = await import("../../client/operator-reports.ts");
    const { idsOfCookie } = await import("../cookie-ids.ts");
    const { formatStory, storyJson } = await import("../story.ts");
    const { print, printError, printJson } = await import("../output/output.ts");
    const ask = async (meant: string) => ({ meant, story: await askStory(socket, meant) });
    const [first = id, ...others] = idsOfCookie(id, prefix);
    const likeliest = await ask(first);
    const more = likeliest.story.state === "unknown" ? await Promise.all(others.map(ask)) : [];
    const { meant, story } = more.find((each) => each.story.state !== "unknown") ?? likeliest;
    if (json) printJson(storyJson(story, meant, full));
    else print(formatStory(story, { id: meant, isFull: full, nowMs: Date.now() }));
    if (!json && story.state === "unknown") {
      printError("If the store or the keys of Redis have a prefix, name it with --prefix");
    }
  },
};
