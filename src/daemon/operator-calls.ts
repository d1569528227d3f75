/**
 * The calls that an operator's commands make to their sidecar, all by the verb `call`. A row has the
 * shape of the call's argument, and the function that makes its report. The command line takes the
 * types of both from here, so a new call is one row.
 *
 * A command may meet the sidecar of another release. So give a call a new name when its argument or
 * its report changes in a way that the other side would misread.
 */
import { parseJson } from "../base/parse-json.ts";
import {
  isBoolean,
  isCount,
  isNothing,
  isText,
  objectWith,
  type Shape,
  type Shaped,
} from "../base/shapes.ts";
import type { RefusalReason } from "../local/protocol/messages.ts";
import type { SessionService } from "../local/service.ts";
import { limits } from "../protocol/limits.ts";
import type { AppWarnings } from "./health/app-warnings.ts";
import type { Log } from "./log/log.ts";
import type { LogoutReport } from "./logout-all/cluster-logout.ts";
import type { StoryTeller } from "./stats/session-story.ts";
import type { Survey } from "./stats/survey.ts";
import { isPreloadOrder, type Preload } from "./storage/preload.ts";

/** The parts of the daemon that answer the calls. */
export interface CallParts {
  readonly service: Pick<SessionService, "knowsAll" | "reachesAll" | "searchOwner">;
  readonly teller: Pick<StoryTeller, "tell" | "tellOfOwner">;
  readonly preload: Pick<Preload, "ask">;
  readonly log: Log;
  survey(): Survey;
  askPeerWarnings(): Promise<readonly AppWarnings[]>;
  logOutAll(job: number): Promise<LogoutReport | undefined>;
}

/** What an operator's command has deleted. It has no text, since it goes into the log. */
export type Removal = Shaped<typeof isRemoval>;
const isRemoval = objectWith({
  /** Whether it was meant for all sessions of an owner, and not for one id. */
  isOfOwner: isBoolean,
  count: isCount,
  complete: isBoolean,
});

const calls = {
  /** What all nodes know of the life of one session. */
  why: row(isText, async ({ teller }, id) =>
    fits(id, limits.sessionIdBytesMax) ? teller.tell(id) : "idInvalid",
  ),
  /** How the sessions of an owner have ended. A stored owner has one character for each byte. */
  whyOwner: row(isText, async ({ teller }, owner) =>
    fits(owner, limits.ownerBytesMax)
      ? teller.tellOfOwner(Buffer.from(owner).toString("latin1"))
      : "ownerInvalid",
  ),
  /** How apps keep their sessions, and the sidecar's settings. */
  survey: row(isNothing, async ({ survey }) => survey()),
  /** What the peers have refused or dropped of their apps' commands. */
  peerWarnings: row(isNothing, async ({ askPeerWarnings }) => ({
    answers: await askPeerWarnings(),
  })),
  /** Measures the backing store or loads it, and reports how far the nodes have come. */
  preload: row(isPreloadOrder, ({ preload }, order) => preload.ask(order)),
  /** Logs what a command has deleted. */
  logRemoval: row(isRemoval, async ({ log, service }, { isOfOwner, count, complete }) => {
    const fields = { sessions: count, complete: complete && service.reachesAll() };
    return void log.info(isOfOwner ? "operator_logout" : "operator_destroy", fields);
  }),
  /** Logs everybody out if `job` is 0, and reports how far the job has come. An unknown job has no report. */
  logoutAll: row(isCount, async ({ logOutAll, service }, job) =>
    (await joinsSoon(service)) ? logOutAll(job) : "stillJoining",
  ),
};

export type CallName = keyof typeof calls;
export type ArgumentOf<Name extends CallName> = Parameters<(typeof calls)[Name]["run"]>[1];
export type ReportOf<Name extends CallName> = Received<
  Exclude<Awaited<ReturnType<(typeof calls)[Name]["run"]>>, RefusalReason>
>;

/** A report as the command line gets it: MessagePack turns undefined into null. */
type Received<T> = T extends undefined
  ? null | undefined
  : { readonly [Name in keyof T]: Received<T[Name]> };

type Outcome = object | undefined | RefusalReason;

interface Row<Argument, Result extends Outcome> {
  readonly isArgument: Shape<Argument>;
  run(parts: CallParts, argument: Argument): Promise<Result>;
}

function row<Argument, const Result extends Outcome>(
  isArgument: Shape<Argument>,
  run: (parts: CallParts, argument: Argument) => Promise<Result>,
): Row<Argument, Result> {
  return { isArgument, run };
}

const rows = new Map<string, Row<unknown, Outcome>>(Object.entries(calls));

/** The name and the JSON are a client's, and may be anything. */
export async function runCall(parts: CallParts, name: string, json: string): Promise<Outcome> {
  const [call, argument] = [rows.get(name), parseJson(json)];
  return call?.isArgument(argument) ? call.run(parts, argument) : "callUnknown";
}

function fits(text: string, bytesMax: number): boolean {
  return text !== "" && text.isWellFormed() && Buffer.byteLength(text) <= bytesMax;
}

/** Waits for the join as long as a read would wait for peers. */
async function joinsSoon(service: CallParts["service"]): Promise<boolean> {
  if (!service.knowsAll())
    await new Promise((ended) => service.searchOwner({ owner: undefined }, () => {}, ended));
  return service.knowsAll();
}
