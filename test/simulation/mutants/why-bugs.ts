import type { PlantedBug } from "./planted-bugs.ts";

const causes = "unit/core/commands/causes";

export const causesOfEndings: readonly PlantedBug[] = [
  {
    name: "causes: a forgotten cause is taken for the app's",
    file: "core/commands/causes.ts",
    find: 'time > this.#forgottenTime ? "app" : "unknown"',
    replace: '"app"',
    why: "the operator looks in the app's log for a logout that never happened",
    test: causes,
  },
  {
    name: "causes: a session that is ended on arrival has no cause",
    file: "core/commands/sessions.ts",
    find: "this.#writer.causes.note(stamp.time, stamp.time, cause);",
    replace: "{}",
    why: "an operator's command is shown as the user's own logout",
    test: causes,
  },
  {
    name: "causes: each node's view of a logout is an ending of its own",
    file: "daemon/stats/ended-logins.ts",
    find: "!distinct.some(isSame)",
    replace: "true",
    why: "one logout is shown several times",
    test: "unit/daemon/ended-logins",
  },
];
