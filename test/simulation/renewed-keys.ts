import type { Prng } from "../../src/base/prng.ts";
import { limits } from "../support/limits.ts";
import type { Apps } from "./apps.ts";
import { integer, oneOf, prngFor } from "./chance.ts";
import type { Request } from "./request.ts";
import type { SimNode } from "./sim-node.ts";
import { hold } from "./violation.ts";

type Action = "save" | "save again" | "renew" | "shorten" | "log out";

interface User {
  readonly id: string;
  readonly beganMs: number;
  version: number;
  last?: Step;
  /** Whether a limit of the manual applies to its last request. */
  isExcused: boolean;
}

interface Step {
  readonly action: Action;
  readonly request: Request;
  /** The end that the client has asked for, by the cluster's time; 0: it has logged out. */
  readonly endMs: number;
  /** A renewal that is sent at once waits for nobody, so the next request may race with it. */
  readonly isUnderWay: boolean;
}

const ttlMs = 600_000;
const shortTtlMs = 200_000;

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

  addUser(): void {
    const id = `renewed-${this.#users.length}`;
    const user = { id, beganMs: this.#apps.nowMs, version: 0, isExcused: false };
    this.#users.push(user);
    this.#apps.afterThinking(() => this.#visit(user, "save", integer(this.#prng, 2, 16)));
  }

  /** Call it when the cluster has come to rest. */
  check(node: SimNode): void {
    for (const { id, last, isExcused } of this.#users) {
      if (last === undefined) continue;
      const { action, request, endMs } = last;
      const isJudged = !isExcused && request.node.life === request.life;
      this.#apps.tally[isJudged ? "renewals" : "renewalsExcused"] += 1;
      if (!isJudged) continue;
      const held = node.life?.service.keys.lookUp(id, false);
      const heldMs = held?.isVisible ? held.record.expiry.idleDeadlineMs : 0;
      const fact = () =>
        `${id} ends at ${heldMs} on ${node.label}, and at ${endMs} after ` +
        `"${action}" on ${request.node.label} at ${request.sentMs} ms`;
      const isRenewal = action === "renew" || action === "save again";
      const earlyMsMax = isRenewal ? limits.renewalBackdatedMs : 0;
      hold(heldMs >= endMs - earlyMsMax, "no-session-ends-early", fact);
      hold(isRenewal || heldMs === endMs, "renewals-undo-no-write", fact);
    }
  }

  #visit(user: User, action: Action, left: number): void {
    const apps = this.#apps;
    let step: Step | undefined;
    const request = apps.request(apps.anyNode(), (reply, { sentMs }) => {
      const before = user.last;
      const isRace = before?.isUnderWay === true && sentMs < before.request.sentMs + 1_000;
      user.isExcused = reply !== "done" || isRace || this.#wasDisturbed(user);
      if (reply !== "done" || step === undefined) return this.addUser();
      user.last = step;
      if (left === 0) return this.addUser();
      const endings = ["renew", "save again", "save", "shorten", "log out"] as const;
      const next = oneOf(this.#prng, endings.slice(0, left > 1 ? 3 : 5));
      apps.afterThinking(() => this.#visit(user, next, left - 1));
    });
    if (request === undefined) this.addUser();
    request?.plain(user.id, () => {
      step = run(user, action, request);
    });
  }

  /** Nodes that are apart order their writes by their clocks, and a moved time moves all ends. */
  #wasDisturbed({ beganMs }: User): boolean {
    const { reach, nodes, faults } = this.#apps;
    const hasMoved = nodes.some(({ timeMovedMs }) => timeMovedMs >= beganMs);
    return hasMoved || reach.wasAnyCut(beganMs) || faults.lostMs >= beganMs - limits.cautionMs;
  }
}

/** Returns undefined if the node does not find the session. */
function run(user: User, action: Action, request: Request): Step | undefined {
  const { service, replica } = request.life;
  const { keys } = service;
  const held = keys.lookUp(user.id, true);
  const begins = user.version === 0;
  if (!begins && !held?.isVisible) return undefined;
  if (action === "log out") {
    service.destroy(user.id);
    return { action, request, endMs: 0, isUnderWay: false };
  }
  if (action === "save") user.version += 1;
  const hasValue = action === "save" || action === "save again";
  const attributes = hasValue ? [{ name: "value", value: `${user.version}` }] : [];
  const forMs = action === "shorten" ? shortTtlMs : ttlMs;
  const { saves, writes } = replica.sessions;
  const edit = { begins, attributes, expiresAtMs: keys.nowMs() + forMs, mayRenew: true };
  keys.edit(user.id, held, { ...edit, keeps: hasValue ? "none" : "all" });
  const isUnderWay = replica.sessions.saves === saves && replica.sessions.writes > writes;
  return { action, request, endMs: Math.floor(request.node.now.wallMs) + forMs, isUnderWay };
}
