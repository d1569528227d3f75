import { readFileSync } from "node:fs";
import type { InferredOptionTypes, Options } from "yargs";
import { OperatorError } from "../base/operator-error.ts";
import type { Move, Summary } from "../migration/move-keys.ts";
import { describeFit, hasToStay } from "./fit-report.ts";
import { count } from "./output/format.ts";
import { print, printError } from "./output/output.ts";
import { Progress } from "./output/progress.ts";
import { UsageError } from "./usage-error.ts";

export const moveOptions = {
  match: { type: "string", requiresArg: true, describe: "With a URL: only keys like this pattern" },
  fresh: {
    type: "boolean",
    describe: "With a URL: forget earlier runs, as the target was emptied",
  },
  "password-file": { type: "string", requiresArg: true, describe: "With a URL: its password" },
  "redis-socket": {
    type: "string",
    requiresArg: true,
    describe: "With a URL: the sidecar's socket for clients of Redis, or the URL of its port",
  },
} as const satisfies Record<string, Options>;

export function isRedisUrl(text: string | undefined): text is `redis${string}` {
  return /^rediss?:\/\//i.test(text ?? "");
}

type Given = InferredOptionTypes<typeof moveOptions>;

function databaseOf(url: string): number | undefined {
  const path = URL.canParse(url) ? new URL(url).pathname : "?";
  const [isValid, database] = /^\/?(\d|1[0-5])?$/.exec(path) ?? [];
  if (isValid === undefined)
    throw new UsageError("the URL is not like redis://host:6379/0, with a database up to 15");
  return database === undefined ? undefined : Number(database);
}

/** Runs `import --check`, which needs no sidecar. */
export async function runCheck(url: string, given: Given): Promise<void> {
  const database = databaseOf(url);
  const { Endpoint } = await import("../migration/endpoint.ts");
  const { checkFit } = await import("../migration/check-fit.ts");
  const redis = new Endpoint({ place: url, password: passwordIn(given["password-file"]) }, "redis");
  const fit = await checkFit(redis, database, given.match ?? "*");
  print(describeFit(fit));
  if (hasToStay(fit)) process.exitCode = 1;
}

/** Runs `import` or `export` with the URL of a Redis. */
export async function runMove(
  direction: Move["direction"],
  url: string,
  given: Given,
): Promise<void> {
  const database = databaseOf(url);
  if (database === undefined && direction === "export") {
    throw new UsageError("name the database in the URL, as in redis://host:6379/0");
  }
  const { SESSIONCAST_LOCAL_REDIS_SOCKET: socket, SESSIONCAST_LOCAL_REDIS_PASSWORD_FILE: file } =
    process.env;
  const place = given["redis-socket"] || socket;
  if (!place) throw new UsageError("name the sidecar's local.redisSocket with --redis-socket");
  const { Endpoint } = await import("../migration/endpoint.ts");
  const { moveKeys } = await import("../migration/move-keys.ts");
  const progress = new Progress();
  const summary = await moveKeys({
    direction,
    redis: new Endpoint({ place: url, password: passwordIn(given["password-file"]) }, "redis"),
    sidecar: new Endpoint(
      { place, password: passwordIn(isRedisUrl(place) ? file : undefined) },
      "sidecar",
    ),
    database,
    pattern: given.match ?? "*",
    isFresh: given.fresh === true,
    onProgress: (sum) => progress.tell(describe(sum)),
  }).finally(() => progress.end());
  print(describe(summary));
  if (direction === "export" && summary.deleted > 0) {
    printError(
      `sessioncast: did not copy ${count(summary.deleted, "key")} that Redis has deleted since ` +
        "the last run. If it was emptied or has lost its data, run the command again with --fresh",
    );
  }
  for (const [reason, keys] of summary.leftOut) {
    printError(`sessioncast: left out ${count(keys, "key")} ${reason}`);
    process.exitCode = 1;
  }
}

function describe({ counts }: Summary): string {
  const { copied, removed, prolonged, unchanged, kept } = counts;
  return (
    `copied ${count(copied, "key")}, removed ${removed}, prolonged ${prolonged}; ` +
    `${unchanged} unchanged, ${kept} newer in the target`
  );
}

function passwordIn(path: string | undefined): string | undefined {
  try {
    return path ? readFileSync(path, "utf8").trim() : undefined;
  } catch (cause) {
    const fact = `the password file ${path} cannot be read (${(cause as NodeJS.ErrnoException).code})`;
    throw new OperatorError(
      "E_PASSWORD_FILE",
      fact,
      "Name a file that has the password as its only line",
    );
  }
}
