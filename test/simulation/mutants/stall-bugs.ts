import type { PlantedBug } from "./planted-bugs.ts";

const commands = "unit/local/redis/commands/overtaken-commands";
const saves = "unit/local/native/overtaken-saves";

export const stalls: readonly PlantedBug[] = [
  {
    name: "stalls: input counts from when it is read",
    file: "local/socket/stalls.ts",
    find: "return Math.max(this.#unreadSinceMs, readMs) - this.#sleptMs;",
    replace: "return nowMs;",
    why: "a save that has timed out erases later ones",
    test: saves,
  },
  {
    name: "stalls: no client has a backlog",
    file: "local/socket/arrivals.ts",
    find: "bytes >= limits.localBacklogBytesMin",
    replace: "false",
    why: "a save that did not fit into the socket erases later ones",
    test: commands,
  },
  {
    name: "stalls: a fresh read does not count",
    file: "local/socket/arrivals.ts",
    find: "reply !== undefined && this.#offset >= reply.offset",
    replace: "false",
    why: "the first pages after a stall fail",
    test: saves,
  },
  {
    name: "stalls: a read counts before its reply",
    file: "local/socket/arrivals.ts",
    find: "reply !== undefined && this.#offset >= reply.offset",
    replace: "reply !== undefined",
    why: "an old save passes behind a read of its session",
    test: commands,
  },
  {
    name: "stalls: an answer from before the stall counts",
    file: "local/redis/execution/command-runner.ts",
    find: "if (hasStalled()) call.isLoaded = false;",
    replace: "",
    why: "an old save is compared with an outdated copy",
    test: commands,
  },
  {
    name: "stalls: the node's own writes overtake",
    file: "daemon/session-service.ts",
    find: "!mayBeOfWriter(stamp, replica.writer.tag) &&",
    replace: "",
    why: "the second of two waiting saves fails",
    test: commands,
  },
  {
    name: "stalls: a conditional write counts from its stamp",
    file: "session/write-stamps.ts",
    find: "(isBackdated ? limits.conditionalBackdatedMs : 0)",
    replace: "0",
    why: "an old save erases a transaction from the start of the stall",
    test: commands,
  },
];
