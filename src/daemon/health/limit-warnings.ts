/** Warns of requests that a limit has refused. PHP and others answer with 200 all the same. */
import { formatBytes } from "../../base/size.ts";
import { roomyStoreBytes } from "../../core/commands/session-size.ts";
import type { LimitRefusal } from "../../local/limit-refusals.ts";
import type { NativeLimit } from "../../local/native/request-handler.ts";
import { refusals as nativeRefusals } from "../../local/protocol/messages.ts";
import type { RedisLimit } from "../../local/redis/key-facts.ts";
import { redisLimits, refusals as redisRefusals } from "../../local/redis/key-facts.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { limits } from "../limits.ts";
import { Harm } from "./harm.ts";
import { RecentCounts } from "./recent-counts.ts";
import type { Warning } from "./warnings.ts";

type Refused<Reason> = Readonly<LimitRefusal<Reason>>;

const mebi = 1_048_576;
const orRedis = "or keep that part of the app on Redis";

export class LimitWarnings {
  readonly #recent = new RecentCounts<Refused<string>>();
  readonly #crowdedOut = new Harm(limits.refusalWarningMs);
  readonly #setting: number;

  /** `setting` is the value of `sessions.sessionBytesMax`. */
  constructor(setting: number = protocolLimits.sessionBytesMax) {
    this.#setting = setting;
  }

  ofRedis(all: readonly Refused<RedisLimit>[], nowMs: number): Warning[] {
    return this.#look("commands of Redis clients", all, explainRedis, nowMs);
  }

  ofNative(all: readonly Refused<NativeLimit>[], nowMs: number): Warning[] {
    return this.#look("requests of Node apps", all, explainNative, nowMs);
  }

  /** `count` clients were disconnected so far, because all clients together held too much. */
  ofBuffers(count: number, nowMs: number): Warning[] {
    if (!this.#crowdedOut.lasts(count, nowMs)) return [];
    const text =
      `clients were disconnected (${count}), because the pending requests and unread replies of ` +
      "all clients exceeded the limit of their socket: let apps send or read less at once. " +
      "The log has each of them as client_dropped";
    const about = [`buffers ${String(count).length}`];
    const isHarmful = this.#crowdedOut.goesOn(nowMs);
    return [{ code: "commands_refused", text, about, isHarmful }];
  }

  /** Returns one warning for each limit, which lists the newest kinds of requests first. */
  #look<Reason extends string>(
    subject: string,
    all: readonly Refused<Reason>[],
    explain: (refused: Refused<Reason>, setting: number) => string,
    nowMs: number,
  ): Warning[] {
    const recent = this.#recent.among(all, nowMs) as Refused<Reason>[];
    const groups = Map.groupBy(recent, (refused) => explain(refused, this.#setting));
    return [...groups].map(([explanation, some]) => {
      const shown = some.toReversed().slice(0, limits.refusedShownMax);
      const more = some.length > shown.length ? ` and ${some.length - shown.length} more` : "";
      const list = shown.map(describe).join(", ");
      // Any visitor can cause a key that is too long, with a made-up cookie or URL.
      const ofUsers = some.filter(({ reason }) => reason !== "keyInvalid");
      return {
        isHarmful: this.#recent.goesOn(ofUsers, nowMs),
        code: "commands_refused",
        text: `${subject} were refused, since ${explanation}. They are ${list}${more}`,
        // The warning is logged again each time a count gains a digit.
        about: shown.map(
          (each) => `${each.reason} ${each.command} ${each.keys} ${String(each.count).length}`,
        ),
      };
    });
  }
}

function describe({ reason, command, keys, excess, count }: Refused<string>): string {
  const unit = reason === "attributesTooMany" ? "attributes" : "bytes";
  const size = excess === undefined ? "" : ` with ${excess.size} ${unit}`;
  return `${command}${keys === "" ? "" : ` on ${keys}`}${size} (${count})`;
}

function explainRedis({ reason, excess }: Refused<RedisLimit>, setting: number): string {
  if (reason === "sessionTooLarge") return explainSessionSize(excess?.limit ?? 0, setting);
  if (reason === "tooLarge") {
    return (
      `a key that is not known as a session exceeds the limit of ${formatBytes(excess?.limit ?? 0)}. ` +
      "If these keys are sessions, give them a rule in local.redisLogoutRules on every node, " +
      `which allows up to ${formatBytes(setting)}. Otherwise store less, ${orRedis}`
    );
  }
  if (reason === "commandTooLong") {
    return (
      `a command exceeds the limit of ${formatBytes(redisLimits.redisCommandBytesMax)} or ` +
      `${redisLimits.redisArgumentsMax} arguments, which closes its connection: send less at once, ${orRedis}`
    );
  }
  // Most errors have the form "ERR fact; remedy".
  const [fact, remedy = `ask for less, ${orRedis}`] = redisRefusals[reason].slice(4).split("; ");
  return `${fact}: ${remedy}`;
}

const nativeRemedies: Readonly<Record<Exclude<NativeLimit, "sessionTooLarge">, string>> = {
  attributesTooMany: "keep such values together in one attribute, as an object",
  replyTooLarge: "keep less in the session",
};

function explainNative({ reason, excess }: Refused<NativeLimit>, setting: number): string {
  if (reason !== "sessionTooLarge")
    return `${nativeRefusals[reason][1]}: ${nativeRemedies[reason]}`;
  return explainSessionSize(excess?.limit ?? 0, setting);
}

function explainSessionSize(limit: number, setting: number): string {
  const { sessionBytesMax } = protocolLimits;
  const fact =
    `a session exceeds the limit of ${formatBytes(limit)}, ` +
    "so that it is not saved and its user may be logged out";
  const keepLess = "keep less in the session, or use another store for that app";
  if (limit === sessionBytesMax) return `${fact}: ${keepLess}`;
  if (limit === setting) {
    return (
      `${fact}: sessions.sessionBytesMax sets that limit, and may be raised to ` +
      `${formatBytes(sessionBytesMax)}. Otherwise ${keepLess}`
    );
  }
  const [alone, backed] = [false, true].map((each) => Math.ceil(roomyStoreBytes(each) / mebi));
  return (
    `${fact}: give every node a sessions.bytesMax of ${alone} MiB, or ${backed} MiB with a ` +
    `backing store, and the memory for that, which allows ${formatBytes(setting)}. Otherwise ${keepLess}`
  );
}
