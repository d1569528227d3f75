import { connectRedisPrefix, importMarkIds, importMarksDatabase } from "../../base/import-marks.ts";
import { printable } from "../../base/shown-text.ts";
import type { Client } from "../../client/connect.ts";
import { type Command, UsageError } from "../arguments/command.ts";
import { jsonOption, socketOption, stringOption } from "../arguments/shared-options.ts";
import type { Survey } from "../operator-requests.ts";
import { count } from "../output/format.ts";
import { print, printError, printJson } from "../output/output.ts";
import { ownerAdvice, ownerOptionAdvice } from "../session-ids/owner-advice.ts";
import { logRemoval, readStats, withClient } from "../sidecar-client.ts";
import { logOutAll } from "./logout-all.ts";

const options = {
  ...socketOption,
  ...jsonOption,
  prefix: stringOption("The prefix that the app's store uses"),
  except: stringOption("Id or cookie of a session to keep"),
  all: { type: "boolean", describe: "Log everybody out, and delete all tokens and caches" },
  yes: { type: "boolean", describe: "Do not ask first, which only --all does" },
} as const;
const redisAdvice =
  "Sessions of Redis clients have no owner, so this command finds only those in Spring's index of " +
  "principals. End others in the app, or one by one with sessioncast destroy";
const importAdvice =
  "Imported sessions have no owner until a store for Node uses them, so this command may miss them. " +
  "End those in the app, as with store.destroyAll(user)";
const appsAdvice = "More than one app has a user of this name. For Spring's sessions, pass";
const noOwnerAdvice = `This node has seen no app that names its users. ${ownerOptionAdvice}`;

export const logoutCommand: Command<typeof options, { owner?: string }> = {
  command: "logout [owner]",
  options,
  describe: "Delete all sessions of one user, or of everybody (exit code 1 if some may remain)",
  builder: (yargs) =>
    yargs
      .positional("owner", {
        type: "string",
        describe: "The user's id, as the app keeps it in the session",
      })
      .example("$0 logout ada", "log this user out everywhere")
      .example("$0 logout ada --except cart-1", "keep this one session")
      .example("$0 logout --all", "log everybody out, as after a leak"),
  modeOf: ({ all }) =>
    all
      ? ["logout --all", ["socket", "json", "all", "yes"]]
      : ["the logout of one user", ["socket", "json", "prefix", "except", "yes"]],
  handler: async ({ owner, except, json, socket, prefix, all, yes }) => {
    if (all) {
      if (owner === undefined) return await logOutAll(socket, { json, yes });
      throw new UsageError("--all ends every session, so it takes no owner");
    }
    if (owner === undefined) throw new UsageError("name a user, or pass --all for everybody");
    const { ownerNamesOf } = await import("../session-ids/owner-names.ts");
    const { adviceOnPrefix, findKept } = await import("../session-ids/prefixes.ts");
    const { springAppsOf } = await import("../session-ids/spring-users.ts");
    const keep = (id: string) => withClient(socket, (own) => findKept(own, { id, prefix, socket }));
    const stays = except === undefined ? undefined : await keep(except);
    const owned = await withClient(socket, async (client) => {
      const end = (name: string) => client.destroyAll({ owner: name, except: stays, ack: "all" });
      const [likeliest = owner, other] = ownerNamesOf({ owner, prefix });
      const own = await end(likeliest);
      if (other === undefined || own.count > 0) return own;
      const ofOther = await end(other);
      return { ...ofOther, complete: own.complete && ofOther.complete };
    });
    const { askSurvey } = await import("../operator-requests.ts");
    const survey = await askSurvey(socket);
    const hasNone = owned.count === 0 && owned.complete;
    const ofPrefix = hasNone && (await adviceOnPrefix({ owner, prefix, socket }, survey));
    const found = await springAppsOf(owner, { prefix, socket }).catch((error: unknown) => {
      // The index concerns no user of a Node store, and `complete` already tells of an outage.
      if (hasNone) throw error;
      return [];
    });
    const apps = found.filter(({ idStart }) => stays?.startsWith(idStart) ?? true);
    // The same name in another app may be another person.
    const meant = owned.count === 0 && !ofPrefix && apps.length === 1 ? apps[0] : undefined;
    const ids = meant?.sessions.map(({ id }) => id).filter((id) => id !== stays);
    const outcome = ids ? { ...owned, count: await endSessions(socket, ids) } : owned;
    const choices = apps.map((app) => `--prefix '${printable(app.prefix)}'`).join(" or ");
    const unowned = meant
      ? undefined
      : [ofPrefix, choices && `${appsAdvice} ${choices}`].filter(Boolean).join(". ") ||
        ((await hasImport(socket, prefix)) ? importAdvice : await adviceOnUnowned(socket, survey));
    // Ended sessions show that the user's app sets owners, unless their owners were only guesses of 0.11.0.
    const ownersUnknown = unowned !== undefined && (outcome.count === 0 || survey.lacksOwners);
    await logRemoval(socket, {
      count: outcome.count,
      complete: outcome.complete && !ownersUnknown,
      isOfOwner: true,
    });
    // `complete` stays as it is, because scripts repeat the command until that is true.
    if (json) printJson({ ...outcome, ...(ownersUnknown && { ownersUnknown }) });
    else print(`destroyed ${count(outcome.count, "session")}`);
    if (ownersUnknown) {
      process.exitCode = 1;
      printError(`sessioncast: the user may still be logged in. ${unowned}`);
    } else if (unowned !== undefined) printError(unowned);
    const mayBeWrongId = hasNone && !meant && (unowned?.startsWith(noOwnerAdvice) ?? true);
    if (mayBeWrongId && !json) printError(ownerAdvice);
    if (outcome.complete) return;
    process.exitCode = 1;
    printError(
      "sessioncast: some sessions may remain. Another node is unreachable or has not confirmed in " +
        "time, all nodes have evicted sessions (stubs in stats), or the backing store could not be " +
        "read. sessioncast doctor tells which. Repeat the command when all nodes are in reach",
    );
  },
};

/** Returns how many have existed. A technical user may have thousands, which all wait together. */
async function endSessions(socket: string | undefined, ids: readonly string[]): Promise<number> {
  const { endSession } = await import("../session-ids/spring-keys.ts");
  const { timeoutMs } = await import("../operator-requests.ts");
  const endAll = (client: Client) => Promise.all(ids.map((id) => endSession(client, id)));
  return (await withClient(socket, endAll, timeoutMs)).filter(Boolean).length;
}

/** Whether a store with this prefix may have imported sessions. `complete` reports an outage. */
function hasImport(socket: string | undefined, prefix = connectRedisPrefix): Promise<boolean> {
  const ids = Array.from({ length: importMarksDatabase + 1 }, (_, at) => importMarkIds(at, prefix));
  return withClient(socket, async (client) => {
    const marks = ids.flat().map((id) => client.get(id).catch(() => undefined));
    return (await Promise.all(marks)).some(Boolean);
  });
}

/** Says what to do if an app keeps sessions whose users the sidecar does not know. */
async function adviceOnUnowned(
  socket: string | undefined,
  survey: Survey,
): Promise<string | undefined> {
  if (survey.hasRedisSessions) return redisAdvice;
  if (!survey.lacksOwners) return undefined;
  const servesRedis = (await readStats(socket)).local.redis !== undefined;
  return servesRedis ? `${noOwnerAdvice}. ${redisAdvice}` : noOwnerAdvice;
}
