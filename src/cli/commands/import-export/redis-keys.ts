import type { InferredOptionTypes, Options } from "yargs";
import { OperatorError } from "../../../base/operator-error.ts";
import { decodeText, readBytes } from "../../../files/text-file.ts";
import type { LogoutRules } from "../../../local/redis/key-facts.ts";
import type { Endpoint } from "../../../migration/endpoint.ts";
import type { Move } from "../../../migration/move-keys.ts";
import type { Summary } from "../../../migration/mover.ts";
import type { EngineOptions } from "../../../redis-connector/connector.ts";
import { isUrl, readEngineUrl } from "../../../redis-connector/engine-url.ts";
import { UsageError } from "../../arguments/command.ts";
import { stringOption } from "../../arguments/shared-options.ts";
import { count } from "../../output/format.ts";
import { Progress, print, printError } from "../../output/output.ts";
import { describeFit, needsRedis } from "./fit-report.ts";

export const moveOptions = {
  match: stringOption("With a URL: copy only keys that match this pattern"),
  fresh: {
    type: "boolean",
    describe: "With a URL: ignore earlier runs; use it after emptying the target",
  },
  "password-file": stringOption("With a URL: file that holds the Redis password"),
  "ca-file": stringOption("With a URL: certificate of a private CA, in PEM"),
  "redis-socket": stringOption(
    "With a URL: the sidecar's Redis socket, or the URL of its Redis port",
  ),
} as const satisfies Record<string, Options>;

export const moveOptionNames = Object.keys(moveOptions) as (keyof typeof moveOptions)[];

const fileBytesMax = 1_048_576;

type Given = InferredOptionTypes<typeof moveOptions> & { readonly evict?: boolean | undefined };

/** A password file overrides the password in the URL. */
function engineAt(url: string, passwordFile?: string, caFile?: string): EngineOptions {
  const address = readEngineUrl(url);
  if (typeof address === "string") throw new UsageError(`the URL cannot be used: ${address}`);
  if ((address.database ?? 0) > 15) throw new UsageError("the URL names a database above 15");
  if (caFile && !address.hasTls) throw new UsageError("--ca-file needs a URL with TLS: rediss://");
  return {
    ...address,
    password: textIn(passwordFile) ?? address.password,
    ca: textIn(caFile, "ca"),
  };
}

async function sidecarOf(given: Given): Promise<Endpoint> {
  const { SESSIONCAST_LOCAL_REDIS_SOCKET: socket, SESSIONCAST_LOCAL_REDIS_PASSWORD_FILE: file } =
    process.env;
  const place = given["redis-socket"] || socket;
  if (!place) throw new UsageError("name the sidecar's local.redisSocket with --redis-socket");
  const { Endpoint } = await import("../../../migration/endpoint.ts");
  if (!isUrl(place)) return new Endpoint(engineAt("redis://localhost"), place);
  const options = engineAt(place, file);
  const password = process.env.SESSIONCAST_LOCAL_REDIS_PASSWORD?.trim() || options.password;
  return new Endpoint({ ...options, password }, options.hosts[0]);
}

/** These commands know only the sidecar's Redis socket, which does not tell its settings. */
async function ownRules(): Promise<LogoutRules> {
  const { LogoutRules } = await import("../../../local/redis/key-facts.ts");
  const entries = process.env.SESSIONCAST_LOCAL_REDIS_LOGOUT_RULES?.split(",") ?? [];
  return new LogoutRules(entries.map((entry) => entry.trim()));
}

const onlyFirstDatabase =
  "sessioncast: looked only at database 0, since the Redis user may not run SELECT. " +
  "Allow that command, or end the URL with /0 if your apps use no other database";

const staleTarget = {
  import:
    "If no app has used the sidecars yet, empty them and import again: " +
    'see "Empty the sidecars" in config/manual/migrating-from-redis.md',
  export: "If no app uses that Redis yet, delete its old sessions and export again with --fresh",
} as const;

const lateRun = {
  import:
    "sessioncast: the records of the last import or export have expired or were evicted, so the " +
    `logouts and saves on Redis since then have not carried over. ${staleTarget.import}. ` +
    "To accept the sessions as they are, add --fresh",
  export:
    "sessioncast: the records of the last import or export have expired or were evicted, so " +
    `sessions that Redis still had from then have missed their logouts and saves. ${staleTarget.export}`,
} as const;

/** Runs `import --check`, which needs no sidecar. */
export async function runCheck(url: string, given: Given): Promise<void> {
  const engine = engineAt(url, given["password-file"], given["ca-file"]);
  const { Endpoint } = await import("../../../migration/endpoint.ts");
  const { checkFit } = await import("../../../migration/check-fit.ts");
  const progress = new Progress();
  const tell = (keys: number) => progress.show(`checked ${count(keys, "key")}`);
  const redis = new Endpoint(engine);
  const checking = checkFit(redis, engine.database, given.match ?? "*", await ownRules(), tell);
  const fit = await checking.finally(() => progress.end());
  print(describeFit(fit));
  if (redis.mayHideDatabases) printError(onlyFirstDatabase);
  if (needsRedis(fit)) process.exitCode = 1;
}

/** Runs `import` or `export` with the URL of a Redis. */
export async function runMove(
  direction: Move["direction"],
  url: string,
  given: Given,
): Promise<void> {
  const engine = engineAt(url, given["password-file"], given["ca-file"]);
  const { database } = engine;
  if (database === undefined && direction === "export") {
    throw new UsageError("name the database in the URL, as in redis://host:6379/0");
  }
  const sidecar = await sidecarOf(given);
  const { Endpoint } = await import("../../../migration/endpoint.ts");
  const { moveKeys } = await import("../../../migration/move-keys.ts");
  const progress = new Progress();
  const redis = new Endpoint(engine);
  const summary = await moveKeys({
    direction,
    redis,
    sidecar,
    database,
    pattern: given.match ?? "*",
    isFresh: given.fresh === true,
    mayEvict: given.evict === true,
    rules: await ownRules(),
    onProgress: (sum) => progress.show(describe(sum)),
  }).finally(() => progress.end());
  print(describe(summary));
  if (redis.mayHideDatabases) printError(onlyFirstDatabase);
  if (direction === "export" && summary.deleted > 0) {
    printError(
      `sessioncast: did not copy ${count(summary.deleted, "key")} that Redis has deleted since ` +
        "the last run. If it was emptied or has lost its data, run the command again with --fresh",
    );
  }
  if (direction === "import" && summary.deleted > 0) {
    printError(
      `sessioncast: did not copy ${count(summary.deleted, "key")} that the sidecars have deleted ` +
        `since the last run. ${staleTarget.import}`,
    );
  }
  if (summary.isLate) {
    printError(lateRun[direction]);
    if (direction === "import") process.exitCode = 1;
  } else if (summary.unnoted > 0) {
    printError(
      `sessioncast: did not overwrite ${count(summary.unnoted, "key")} whose values differ, since ` +
        `no earlier run has left a record of them. ${staleTarget[direction]}`,
    );
  }
  for (const [reason, keys] of summary.notMoved) {
    printError(`sessioncast: left out ${count(keys, "key")} ${reason}`);
    process.exitCode = 1;
  }
}

function describe({ counts }: Summary): string {
  const { copied, removed, prolonged, shortened, unchanged, kept } = counts;
  const shorter = shortened > 0 ? `, shortened ${shortened}` : "";
  return (
    `copied ${count(copied, "key")}, removed ${removed}, prolonged ${prolonged}${shorter}; ` +
    `${unchanged} unchanged, ${kept} newer in the target`
  );
}

function textIn(
  path: string | undefined,
  kind: "password" | "ca" = "password",
): string | undefined {
  if (!path) return undefined;
  try {
    const bytes = readBytes(path, fileBytesMax);
    if (bytes === undefined) throw Object.assign(new Error(), { code: "EFBIG" });
    const code = kind === "ca" ? "E_MIGRATION" : "E_PASSWORD_FILE";
    return decodeText(bytes, code, `the file ${path}`).trim();
  } catch (cause) {
    if (cause instanceof OperatorError) throw cause;
    const fact = `file ${path} cannot be read (${(cause as NodeJS.ErrnoException).code})`;
    if (kind === "ca")
      throw new OperatorError("E_MIGRATION", `the ${fact}`, "Check its path and mode");
    const remedy = "Name a file that has the password as its only line";
    throw new OperatorError("E_PASSWORD_FILE", `the password ${fact}`, remedy);
  }
}
