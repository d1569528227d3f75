import type { Prng } from "../../../src/base/prng.ts";
import { hasLife } from "../../../src/session/record.ts";
import { limits } from "../../support/limits.ts";
import type { Excuse } from "../judges/excuses.ts";
import type { Answered } from "../judges/in-reach.ts";
import { ModelSession } from "../judges/model.ts";
import type { Tally } from "../judges/tally.ts";
import { hold } from "../judges/violation.ts";
import { oneOf, prngFor } from "../world/chance.ts";
import { failoverMsMax } from "../world/faults.ts";
import type { Reply, Request } from "../world/request.ts";
import type { SimNode } from "../world/sim-node.ts";
import type { Apps } from "./apps.ts";

/** What a key holds; undefined: there is no such key. */
type State = string | undefined;

/** A conditional command as it ran on one key. */
interface Step {
  readonly where: string;
  readonly saw: State;
  readonly left: State;
  /** Why it may have missed an earlier command. */
  readonly excuse: Excuse | undefined;
  /** Whether its node had all earlier writes to the key, so that none of them can turn up later. */
  readonly hasAll: boolean;
  reply?: Reply;
}

interface Ran {
  readonly key: Key;
  readonly step: Step;
  readonly writtenMs: number;
  /** The stamp time of the write. By the time of the answer, its node may have evicted the key. */
  readonly time: number;
}

interface Key {
  readonly id: string;
  readonly steps: Step[];
  readonly writes: { readonly writer: SimNode; readonly state: ModelSession }[];
  readonly beganMs: number;
  answered?: Answered & {
    readonly time: number;
    readonly isRefused: boolean;
  };
}

/** Keys are replaced after so many commands, since each command is compared with all before it. */
const stepsPerKey = 25;
/** What is "at once" under loss. */
const promptMsMax = 1_000;
/** A command may also wait while large sessions are sent, or read from peers. */
const behindLargeMsMax = 4_000;
/** The manual lets a command fail only if no lease has come in this time. */
const leaseWaitMs = 5_000;

/**
 * Apps that compete for counters, locks and one-time codes. A lease is exclusive, so the order in
 * which commands ran has to be a linearization: each one sees what the one before it left. A
 * command with an uncertain outcome may take effect or not.
 */
export class ConditionalKeys {
  readonly #apps: Apps;
  readonly #prng: Prng;
  readonly #all: Key[] = [];
  readonly #present = new Map<string, Key>();
  #tokens = 0;
  /** When a command has last seen the nodes disagree on whether their coordinator is slow. */
  #contestedMs = Number.NEGATIVE_INFINITY;

  constructor(apps: Apps, seed: number) {
    this.#apps = apps;
    this.#prng = prngFor(seed, "conditional keys");
  }

  addApp(): void {
    const again = () => this.addApp();
    this.#apps.afterThinking(() => {
      const kind = oneOf(this.#prng, ["count", "count two", "lock", "code"]);
      if (kind === "lock") this.#lock(again);
      else if (kind === "code") this.#code(again);
      else this.count(kind === "count" ? ["counter"] : ["counter", "total"], again);
    });
  }

  /** The last step on each key is what the node holds in the end. */
  check(node: SimNode, read: (node: SimNode, id: string) => State): void {
    const { nowMs, tally } = this.#apps;
    for (const key of this.#all) {
      const saw = read(node, key.id);
      const standing = this.#standing(key, { node, sentMs: nowMs });
      key.steps.push({ where: "the end", saw, left: saw, ...standing, reply: "done" });
      checkSteps(key, tally);
    }
  }

  /** Increments these counters in one command, on any node unless a script names one. */
  count(names: readonly string[], done: () => void, node?: SimNode): void {
    const keys = names.map((name) => this.#key(name));
    this.#run(keys, (saw) => String(Number(saw ?? 0) + 1), done, node);
  }

  /** Takes the lock if it is free, and then deletes it on any node if it is still this app's. */
  #lock(done: () => void): void {
    const keys = [this.#key("lock")];
    const token = this.#token();
    const unlock = () => this.#run(keys, (saw) => (saw === token ? undefined : saw), done);
    this.#run(keys, (saw) => saw ?? token, unlock);
  }

  /** Issues a code, which several nodes are then asked for at once. */
  #code(done: () => void): void {
    const keys = [this.#key("code")];
    const token = this.#token();
    const take = (then: () => void) => this.#run(keys, () => undefined, then);
    const takeAll = () => {
      for (const then of [() => {}, () => {}, done]) take(then);
    };
    this.#run(keys, (saw) => saw ?? token, takeAll);
  }

  #token(): string {
    this.#tokens += 1;
    return this.#apps.padded(this.#tokens);
  }

  #key(name: string): Key {
    const present = this.#present.get(name);
    if (present !== undefined && present.steps.length < stepsPerKey) return present;
    const key = {
      id: `${name}-${this.#all.length}`,
      steps: [],
      writes: [],
      beganMs: this.#apps.nowMs,
    };
    this.#all.push(key);
    this.#present.set(name, key);
    return key;
  }

  #run(
    keys: readonly Key[],
    change: (saw: State) => State,
    done: () => void,
    node = this.#apps.anyNode(),
  ): void {
    const apps = this.#apps;
    const ran: Ran[] = [];
    const refused = apps.nodes.map(deltasRefusedBy);
    if (isContested(apps.nodes)) this.#contestedMs = apps.nowMs;
    const request = apps.request(node, (reply, sent) => {
      // A peer with a full backlog does not hold the write, which may leave too few that do.
      const holds = (peer: SimNode) => deltasRefusedBy(peer) === refused[peer.index];
      // A peer that the write has not waited for refuses it only later.
      const isFull = ({ life }: SimNode) =>
        (life?.replica.backing?.fullness ?? 0) >= limits.backlogFullForPeers;
      const refusers = apps.nodes.filter(
        (peer) => isFull(peer) || (deltasRefusedBy(peer) ?? 0) > (refused[peer.index] ?? 0),
      );
      for (const each of ran) {
        const { key, step, writtenMs } = each;
        step.reply = reply;
        const isLatest = writtenMs >= (key.answered?.writtenMs ?? 0);
        if (reply === "done" && isLatest) this.#noteAnswer(each, sent.node, refusers);
      }
      this.#checkProgress(sent, keys, reply, reply === "uncertain" ? holds : undefined);
      done();
    });
    if (request === undefined) done();
    const ids = keys.map(({ id }) => id);
    request?.conditional(ids, () => {
      for (const key of keys) {
        const saw = request.get(key.id);
        const where = `${request.node.label} at ${apps.nowMs} ms`;
        const step = { where, saw, left: change(saw), ...this.#standing(key, request) };
        if (step.left !== saw) {
          request.put(key.id, step.left);
          key.writes.push({ writer: request.node, state: stateOn(request.node, key.id) });
        }
        key.steps.push(step);
        ran.push({ key, step, writtenMs: apps.nowMs, time: latestTime(request.node, key.id) });
      }
    });
  }

  #noteAnswer(
    { key, step, writtenMs, time }: Ran,
    writer: SimNode,
    refusers: readonly SimNode[],
  ): void {
    // A command that changes nothing may still be the first answer to show an uncertain write.
    if (step.saw === step.left && time <= (key.answered?.time ?? 0)) return;
    const isAt = (node: SimNode) => latestTime(node, key.id) >= time;
    const holders = this.#apps.reach.holdersOf(isAt);
    const others = this.#apps.nodes.filter((node) => node.running && !isAt(node));
    const isRefused = others.length > 0 && others.every((node) => refusers.includes(node));
    key.answered = { writer, writtenMs, time, isAt, holders, isRefused };
  }

  #standing(
    key: Key,
    { node, sentMs }: Pick<Request, "node" | "sentMs">,
  ): Pick<Step, "excuse" | "hasAll"> {
    const { reach, hasMajority } = this.#apps;
    const held = stateOn(node, key.id);
    const missed = key.writes.filter(({ state }) => state.missingFrom(held) !== undefined);
    if (missed.length === 0) return { hasAll: true, excuse: undefined };
    // Two nodes that reach each other may follow different coordinators if one misses a third node.
    const sides = [node, ...missed.map(({ writer }) => writer)];
    const isSplit = !hasMajority && sides.some((side) => reach.wasCutFromAny(side, sentMs));
    return { hasAll: false, excuse: isSplit ? "split-write" : this.#excuseLoss(key, node, sentMs) };
  }

  #excuseLoss({ answered, beganMs }: Key, node: SimNode, sentMs: number): Excuse | undefined {
    const { reach, hasMajority, nodes, rolledBackMs } = this.#apps;
    if (rolledBackMs >= beganMs && !answered?.isAt(node)) return "store-loss";
    if (answered === undefined || answered.isAt(node)) return undefined;
    // A majority helps only while the nodes that have confirmed a command keep their memory.
    const isKept = answered.holders.every((life) => nodes.some((one) => one.life === life));
    const isLost = !answered.holders.some((life) => nodes.some((one) => one.life === life));
    if (answered.isRefused && isLost) return "full-backlog";
    if (hasMajority && isKept) return undefined;
    return reach.cannotGet(node, answered, sentMs) ? "absent-holders" : undefined;
  }

  #checkProgress(
    request: Request,
    keys: readonly Key[],
    reply: Reply,
    counts?: (peer: SimNode) => boolean,
  ): void {
    const { nowMs, faults } = this.#apps;
    const { node, life, sentMs } = request;
    if (node.life !== life || !node.serving || !this.#apps.mustServe(request, counts)) return;
    const fact = () => `${node.label} replies ${reply} at ${nowMs} ms, asked at ${sentMs} ms`;
    const isCalm =
      faults.lostMs < sentMs - failoverMsMax &&
      this.#contestedMs < sentMs &&
      !this.#mayJoinerHold(request);
    const sinceMs = Math.max(sentMs, faults.lostMs, faults.lossyUntilMs);
    const mostMs = isCalm ? promptMsMax : failoverMsMax;
    const isBehindLarge = this.#apps.isBehindLarge(sinceMs) || this.#apps.hasReadLarge(sinceMs);
    const largeMs = isBehindLarge ? behindLargeMsMax : 0;
    hold(nowMs <= sinceMs + mostMs + largeMs, "conditional-commands-go-on", fact);
    const isLate = nowMs >= sentMs + leaseWaitMs;
    const mayFail =
      reply === "refused" ? this.#cannotRead(request, keys) : this.#cannotRenew(request);
    hold(reply === "done" || isLate || mayFail, "conditional-commands-succeed", fact);
  }

  /** Whether a joining node may hold the lease, while a peer that has stalled cannot yet say that a key is absent. */
  #mayJoinerHold({ node, sentMs }: Request): boolean {
    const { nodes } = this.#apps;
    const joins = ({ life }: SimNode) => life !== undefined && life.readyMs >= sentMs;
    const isCautious = ({ inbox }: SimNode) => inbox.troubledMs >= sentMs - limits.cautionMs;
    const joiners = nodes.filter((other) => other !== node && joins(other));
    return joiners.some((joiner) => nodes.some((other) => other !== joiner && isCautious(other)));
  }

  /** Whether a plain read of one of the keys may fail too. */
  #cannotRead(request: Request, keys: readonly Key[]): boolean {
    const hasLostHolder = ({ id }: Key) =>
      this.#apps.hasLostHolder(request, id, ({ life }) => life?.replica.store.knows(id) === true);
    return this.#isAloneWithPart(request, keys) || keys.some(hasLostHolder);
  }

  /** Whether the write has waited behind a large session for a whole lease, while the coordinator failed. */
  #cannotRenew({ life, sentMs, coordinator }: Request): boolean {
    const { nowMs, faults, nodes } = this.#apps;
    const hasOutlastedLease = nowMs >= sentMs + limits.leaseMs;
    // The lease may run out before the node has noticed the failure.
    const isSilent = !nodes.some((one) => one.life?.boot === coordinator && !one.paused);
    const hasFailed =
      faults.lostMs >= sentMs && (isSilent || life.replica.leases.coordinator !== coordinator);
    return hasOutlastedLease && hasFailed && this.#apps.isBehindLarge(sentMs);
  }

  /** Whether the node has only a part of a key, and all peers that could have the rest are down. */
  #isAloneWithPart({ life }: Request, keys: readonly Key[]): boolean {
    const { peers, store } = life.replica;
    const states = [...peers.all()].map(({ state }) => state);
    const isAlone = states.includes("down") && !states.includes("up");
    return isAlone && keys.some(({ id }) => store.isPartial(id));
  }
}

/** An excuse lasts until a command has succeeded on a node that had merged all earlier ones. */
function checkSteps({ id, steps }: Key, tally: Tally): void {
  let certain: State;
  const uncertain = new Set<State>();
  let excuse: Excuse | undefined;
  for (const [index, step] of steps.entries()) {
    const { saw, left, reply, hasAll } = step;
    excuse ??= step.excuse;
    const isPossible = saw === certain || uncertain.has(saw);
    if (reply !== "done") {
      if (isPossible) uncertain.add(left);
      continue;
    }
    const last = () => steps.slice(Math.max(0, index - 5), index + 1);
    hold(
      isPossible || excuse !== undefined,
      "conditional-commands-are-atomic",
      () => `${id}: ${last().map(told).join("; ")}`,
    );
    certain = left;
    if (left !== saw) uncertain.clear();
    tally.count("commands", excuse);
    if (hasAll) excuse = undefined;
  }
}

/** Whether one node still follows a coordinator that another has deposed for being slow. */
function isContested(nodes: readonly SimNode[]): boolean {
  const replicas = nodes.flatMap(({ life }) => life?.replica ?? []);
  return replicas.some(({ leases: { coordinator = "" } }) =>
    replicas.some(
      ({ leases, slowPeers }) =>
        leases.coordinator !== coordinator && slowPeers.reports.isAgreed("slow", coordinator),
    ),
  );
}

function stateOn({ life }: SimNode, id: string): ModelSession {
  const state = new ModelSession();
  const record = life?.replica.store.peek(id);
  if (record !== undefined) state.join(record);
  return state;
}

function deltasRefusedBy({ life }: SimNode): number | undefined {
  return life?.replica.counters.backing.deltasRefused;
}

function told({ where, saw, left, reply }: Step): string {
  return `${where} made ${left?.trim()} of ${saw?.trim()}, ${reply}`;
}

/** The time of the latest write to the key that the node can show, or 0. */
export function latestTime({ life }: SimNode, id: string): number {
  const record = life?.replica.store.peek(id);
  // An update without its create is of no use.
  if (record === undefined || !hasLife(record)) return 0;
  return Math.max(...[record.life, ...record.attributes].map(({ stamp }) => stamp.time));
}
