import { type Cause, type RefusedCommand, refusals } from "../../local/redis/key-facts.ts";
import { limits } from "../limits.ts";
import { RecentCounts } from "./recent-counts.ts";
import type { Warning } from "./warnings.ts";

type Refused = Readonly<RefusedCommand>;

const remedies: Readonly<Record<Cause, string>> = {
  unsupported:
    "as sessioncast does not support them, and an app may miss the error: keep that part of the " +
    "app, such as its queues, on Redis",
  caching: `since ${refusals.clientCaching.replace("ERR ", "")}`,
  options:
    "for options or arguments that sessioncast does not know: fix the call, or keep that part " +
    "of the app on Redis",
  evicted: "since a part of a large key was evicted: raise sessions.bytesMax, and delete the key",
  lua: `since ${refusals.scriptUnknown.replace("ERR this", "a")}`,
  script:
    "since a script takes too much time or memory, or uses a key that is not in KEYS and had to " +
    "be fetched: change the script, or keep that part of the app on Redis",
  password:
    "for a wrong or missing password: give apps the user default, and the password that " +
    "local.redisPassword or local.redisPasswordFile had when this node started",
};

export class RefusalWarnings {
  readonly #recent = new RecentCounts<Refused>();

  look(all: readonly Refused[], nowMs: number): Warning[] {
    const recent = this.#recent.among(all, nowMs);
    return Object.entries(remedies).flatMap(([cause, remedy]) => {
      const some = recent.filter((refused) => refused.cause === cause);
      const isHarmful = this.#recent.goesOn(some, nowMs);
      return some.length === 0 ? [] : [{ ...warningOf(some, remedy), isHarmful }];
    });
  }
}

/** Lists the newest commands first, so that each appears in the log at least once. */
function warningOf(all: readonly Refused[], remedy: string): Warning {
  const shown = all.toReversed().slice(0, limits.refusedShownMax);
  const list = shown.map(({ command, count }) => `${command} (${count})`).join(", ");
  const more = all.length > shown.length ? ` and ${all.length - shown.length} more` : "";
  return {
    code: "commands_refused",
    text: `commands of Redis clients were refused ${remedy}. They are ${list}${more}`,
    // The warning is logged again each time a count gains a digit.
    about: shown.map(({ cause, command, count }) => `${cause} ${command} ${String(count).length}`),
  };
}
