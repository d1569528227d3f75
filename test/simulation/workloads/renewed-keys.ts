import type { Prng } from "../../../src/base/prng.ts";
import { hasLife } from "../../../src/session/record.ts";
import { limits } from "../../support/limits.ts";
import type { Excuse } from "../judges/excuses.ts";
import type { Answered } from "../judges/in-reach.ts";
import { hold } from "../judges/violation.ts";
import { integer, oneOf, prngFor } from "../world/chance.ts";
import type { Request } from "../world/request.ts";
import type { Life, SimNode } from "../world/sim-node.ts";
import type { Apps } from "./apps.ts";

export type Action = "save" | "save again" | "renew" | "shorten" | "log out";

interface User {
  readonly id: string;
  readonly beganMs: number;
  version: number;
  /** The commands that have run, answered or not. */
  readonly steps: Step[];
}

interface Step extends Answered {
  readonly action: Action;
  /** The end that the client has asked for, by the cluster's time; 0: it has logged out. */
  readonly endMs: number;
  /** Only the reply to a save waits for peers. The other two are renewals. */
  readonly way: "save" | "deferred" | "at once";
  holders: readonly Life[];
  /** Why it may be lost, or lose against an earlier request. */
  excuse?: Excuse | undefined;
}

/** A crash loses the renewals of this time. */
const deferredMsMax = 1_000;
const ttlMs = 600_000;
const shortTtlMs = 200_000;
/** The times of two nodes may differ by this much, both before and after a step. */
const stepSlackMs = 2 * limits.clockDriftMsMax;

/**
 * A user whose requests mostly renew a key of Redis, each on any node. The last request decides the
 * end: no session ends early, and no renewal undoes a later save, shorter TTL or logout.
 */
export class RenewedKeys {
  readonly #apps: Apps;
  readonly #prng: Prng;
  readonly #users: User[] = [];

  constructor(apps: Apps, seed: number) {
    this.#apps = apps;
    this.#prng = prngFor(seed, "renewed keys");
  }

  /** A user without requests, for scripts. */
  newUser(): User {
    const id = `renewed-${this.#users.length}`;
    const user = { id, beganMs: this.#apps.nowMs, version: 0, steps: [] };
    this.#users.push(user);
    return user;
  }

  addUser(): void {
    const user = this.newUser();
    this.#apps.afterThinking(() => this.#visit(user, "save", integer(this.#prng, 2, 16)));
  }

  /** Call it before a process ends. */
  onEnd(node: SimNode): void {
    const peers = this.#apps.nodes.filter((peer) => peer !== node);
    for (const { steps } of this.#users) {
      const last = steps.at(-1);
      if (last === undefined || peers.some(last.isAt)) continue;
      last.excuse ??= this.#excuseEnd(node, last);
    }
  }

  /** Call it when the cluster has come to rest. */
  check(node: SimNode): void {
    for (const { id, steps, beganMs } of this.#users) {
      const last = steps.at(-1);
      if (last === undefined) continue;
      const { action, writer, writtenMs, endMs } = last;
      this.#apps.tally.count("renewals", last.excuse);
      if (last.excuse !== undefined) continue;
      const heldMs = endOn(node, id);
      const fact = () =>
        `${id} ends at ${heldMs} on ${node.label}, and at ${endMs} after ` +
        `"${action}" on ${writer.name} at ${writtenMs} ms`;
      const rule = (heldMs ?? 0) < endMs ? "no-session-ends-early" : "renewals-undo-no-write";
      // Ends move with the cluster's time, so after a step only the time that is left can be compared.
      const hasMoved = this.#apps.nodes.some(({ timeMovedMs }) => timeMovedMs >= beganMs);
      const leftMs = writtenMs + ttlMsOf(action) - this.#apps.nowMs;
      const isNear = Math.abs((heldMs ?? 0) - node.now.wallMs - leftMs) <= stepSlackMs;
      hold(fits(last, heldMs ?? 0) || (hasMoved && action !== "log out" && isNear), rule, fact);
    }
  }

  /** Sends one request. `then` is told whether it has found the session, and was answered. */
  send(user: User, action: Action, node: SimNode | undefined, then: (isDone: boolean) => void) {
    const apps = this.#apps;
    let step: Step | undefined;
    const request = apps.request(node, (reply) => {
      // A command that was not answered may take effect or not.
      if (step !== undefined && reply !== "done") step.excuse = "unknown-outcome";
      if (step !== undefined) step.holders = apps.reach.holdersOf(step.isAt);
      then(step !== undefined && reply === "done");
    });
    if (request === undefined) then(false);
    request?.plain(user.id, () => {
      const excuse = action === "log out" ? undefined : this.#excuseOrder(user, request);
      step = run(user, action, request, apps.nowMs);
      if (step === undefined) return;
      step.excuse = excuse;
      user.steps.push(step);
    });
  }

  #visit(user: User, action: Action, left: number): void {
    this.send(user, action, this.#apps.anyNode(), (isDone) => {
      if (!isDone || left === 0) return this.addUser();
      const endings = ["renew", "save again", "save", "shorten", "log out"] as const;
      const next = oneOf(this.#prng, endings.slice(0, left > 1 ? 3 : 5));
      this.#apps.afterThinking(() => this.#visit(user, next, left - 1));
    });
  }

  /** A node that lacks an earlier request stamps by its own clock, which may be behind. */
  #excuseOrder({ id, steps }: User, { node, sentMs }: Request): Excuse | undefined {
    const { reach } = this.#apps;
    const lacks = (step: Step) => step.writer !== node && (endOn(node, id) ?? 0) < step.endMs;
    const missed = steps.filter(lacks);
    // By a clock that is behind, a renewal that is still on its way may also have an earlier end.
    const last = steps.at(-1);
    if (last?.way === "at once" && endOn(node, id) !== last.endMs) return "renewal-race";
    if (missed.some(({ way }) => way === "at once")) return "renewal-race";
    return missed.some((step) => reach.excuseMiss(node, step, sentMs)) ? "split-write" : undefined;
  }

  /** Why the write may go with a process, if no other one has it. */
  #excuseEnd(node: SimNode, { writer, writtenMs, way }: Step): Excuse | undefined {
    const { nowMs, reach } = this.#apps;
    const isRecent = nowMs < writtenMs + deferredMsMax || node.inbox.troubledMs >= writtenMs;
    if (way !== "save" && node === writer && !node.leaving && isRecent) return "unsent-renewal";
    return reach.excuseLoss(node, writtenMs);
  }
}

function ttlMsOf(action: Action): number {
  return action === "shorten" ? shortTtlMs : ttlMs;
}

/** Returns 0 after a logout, and undefined if the node knows nothing of the session. */
function endOn({ life }: SimNode, id: string): number | undefined {
  const record = life?.replica.store.peek(id);
  if (record === undefined || !hasLife(record)) return undefined;
  return record.life.alive ? record.expiry.idleDeadlineMs : 0;
}

/** Of two renewals at about the same time either may win. All other requests set the end exactly. */
function fits({ action, endMs }: Pick<Step, "action" | "endMs">, heldMs: number | undefined) {
  const isRenewal = action === "renew" || action === "save again";
  return isRenewal ? (heldMs ?? 0) >= endMs - limits.renewalBackdatedMs : heldMs === endMs;
}

/** Returns undefined if the node does not find the session. */
function run(user: User, action: Action, request: Request, writtenMs: number): Step | undefined {
  const { service, replica } = request.life;
  const { keys } = service;
  const held = keys.lookUp(user.id, true);
  const begins = user.version === 0;
  if (!begins && !held?.isVisible) return undefined;
  const { saves, writes } = replica.writer;
  let endMs = 0;
  if (action === "log out") service.destroy(user.id);
  else {
    if (action === "save") user.version += 1;
    const hasValue = action === "save" || action === "save again";
    const attributes = hasValue ? [{ name: "value", value: `${user.version}` }] : [];
    const forMs = ttlMsOf(action);
    const edit = { begins, attributes, expiresAtMs: keys.nowMs() + forMs, mayRenew: true };
    keys.edit(user.id, held, { ...edit, keeps: hasValue ? "none" : "all" });
    endMs = Math.floor(request.node.now.wallMs) + forMs;
  }
  const isAt = (node: SimNode) => fits({ action, endMs }, endOn(node, user.id));
  const renewal = replica.writer.writes > writes ? "at once" : "deferred";
  const way = replica.writer.saves > saves ? "save" : renewal;
  return { action, endMs, way, writer: request.node, writtenMs, isAt, holders: [] };
}
