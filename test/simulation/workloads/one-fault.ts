/**
 * Users log in, save and log out on one to three servers with disks and default limits, while exactly
 * one thing goes wrong. No failure case excuses anything here: no acknowledged logout may be undone,
 * no acknowledged save lost, and no server that is well may refuse a request. Only the crash of a
 * single server may lose the saves that were waiting for its disk. A stalled server may refuse only a
 * save whose user has saved elsewhere meanwhile.
 *
 * Afterwards all sidecars are restarted as planned, which shows what the disks have kept.
 */
import { Prng } from "../../../src/base/prng.ts";
import { Verb } from "../../../src/local/protocol/messages.ts";
import type { SessionService } from "../../../src/local/service.ts";
import { limits } from "../../support/limits.ts";
import { type Naming, namings } from "../../support/replica/naming.ts";
import { VirtualCluster } from "../../support/virtual-cluster.ts";
import { UserHistory } from "../judges/user-history.ts";
import { hold } from "../judges/violation.ts";
import { between, oneOf, prngFor, scaled } from "../world/chance.ts";
import { DiskHost, flushMs } from "../world/disk-host.ts";
import type { Reply } from "../world/request.ts";

const faults = ["crash", "planned restart", "stall", "full disk"] as const;

export interface OneFaultOptions {
  readonly seed: number;
  readonly nodes: number;
  readonly fault: (typeof faults)[number];
  /** How long the process is gone or stalls, or the disk is full. */
  readonly faultMs: number;
  /** How long a start takes to read the disk. */
  readonly readMs: number;
  readonly isUnicast: boolean;
  readonly names: Naming;
}

/** Any twelve seeds in a row have each fault on one, two and three nodes. */
export function drawOneFault(seed: number, nodes?: number): OneFaultOptions {
  const prng = prngFor(seed, "one fault");
  return {
    seed,
    nodes: nodes ?? 1 + (seed % 3),
    fault: faults[seed % faults.length] as OneFaultOptions["fault"],
    faultMs: Math.round(scaled(prng, 100, 90_000)),
    readMs: Math.round(scaled(prng, 5, 5_000)),
    isUnicast: prng.chance(0.5),
    names: oneOf(prng, namings),
  };
}

const lifetime = { idleMs: undefined, absoluteMs: undefined };
const browsers = 12;
/** The longest wait for a node to stop, or to be ready. */
const patienceMs = 120_000;
/** After the timeout of the stores for Node, a user gives a save up and goes on at any server. */
const saveTimeoutMs = 5_000;

type Action = "log in" | "read" | "save" | "log out";

export class OneFault {
  readonly judged = { reads: 0, saves: 0, logouts: 0, unanswered: 0 };
  readonly #options: OneFaultOptions;
  readonly #prng: Prng;
  readonly #cluster: VirtualCluster;
  readonly #hosts: readonly DiskHost[];
  readonly #users: UserHistory[] = [];
  /** The hosts that may fail requests: those that are stopping, down, stalled or starting. */
  readonly #unwell = new Set<DiskHost>();
  #stall: { readonly host: DiskHost; readonly beganMs: number } | undefined;
  #isBrowsing = true;
  #openRequests = 0;
  /** Users are quick around the start and the end of a fault, where the races are. */
  #busyUntilMs = 0;
  #values = 0;

  constructor(options: OneFaultOptions) {
    const { seed, nodes, readMs, isUnicast, names } = options;
    this.#options = options;
    this.#prng = new Prng(seed);
    const each = Array.from({ length: nodes }, (_, index) => ({
      isOnDisk: () => this.#hosts[index]?.isKeeping === true,
    }));
    const replica = isUnicast ? { mode: "unicast" as const, seeds: ["all"] } : {};
    const cluster = new VirtualCluster({ seed, nodes, replica, each, names });
    cluster.resolve = () => cluster.nodes.map(({ address }) => address);
    this.#cluster = cluster;
    this.#hosts = cluster.nodes.map((node) => new DiskHost(cluster, node, this.#prng, readMs));
  }

  run(): void {
    const [cluster, prng, hosts] = [this.#cluster, this.#prng, this.#hosts];
    this.#start(hosts);
    for (let browser = 0; browser < browsers; browser++) this.#browse(undefined);
    this.#pass(between(prng, 2_000, 12_000));
    this.#cause(oneOf(prng, hosts));
    this.#pass(scaled(prng, 10, 8_000));
    if (prng.chance(0.3)) this.#restart(hosts, 100);
    else if (prng.chance(0.5)) this.#restartInTurn();
    else for (const host of hosts) this.#restart([host], 100);
    this.#pass(1_000);
    this.#isBrowsing = false;
    this.#await(() => this.#openRequests === 0 && cluster.converged, "converges");
    for (const host of hosts) for (const user of this.#users) this.#send(host, user, "read");
    this.#await(() => this.#openRequests === 0, "is-answered");
  }

  #cause(host: DiskHost): void {
    const { fault, faultMs, nodes } = this.#options;
    if (fault === "planned restart") this.#restart([host], faultMs);
    else if (fault === "full disk") {
      host.setFull(true);
      this.#pass(faultMs);
      host.setFull(false);
    } else if (fault === "stall") {
      this.#stall = { host, beganMs: this.#cluster.nowMs };
      host.stall(faultMs, oneOf(this.#prng, [20, 256, 10_000]));
      this.#pass(faultMs);
    } else {
      this.#unwell.add(host);
      host.crash();
      const unflushedMs = this.#cluster.nowMs - flushMs;
      if (nodes === 1) for (const user of this.#users) user.mayLoseSaves(unflushedMs);
      this.#pass(faultMs);
      this.#start([host]);
    }
  }

  #restart(hosts: readonly DiskHost[], downMs: number): void {
    for (const host of hosts) this.#unwell.add(host);
    for (const host of hosts) host.stop();
    this.#await(() => hosts.every(({ isStopped }) => isStopped), "stops");
    this.#pass(downMs);
    this.#start(hosts);
  }

  /** The hosts stop one after the other and start in that order, so the newest disk comes last. */
  #restartInTurn(): void {
    const [cluster, prng, hosts] = [this.#cluster, this.#prng, this.#hosts];
    for (const host of hosts) {
      this.#unwell.add(host);
      host.stop();
      this.#await(() => host.isStopped, "stops");
      this.#pass(scaled(prng, 10, 2_000));
    }
    const startedMs = cluster.nowMs;
    const doMove = prng.chance(0.5);
    for (const host of hosts) {
      this.#pass(scaled(prng, 10, 3_000));
      if (doMove) host.node.move();
      host.start();
    }
    this.#awaitReady(hosts);
    const tookMs = cluster.nowMs - startedMs;
    hold(tookMs < limits.discoveryMsDefault, "members-are-recognised", () => `after ${tookMs} ms`);
  }

  #start(hosts: readonly DiskHost[]): void {
    for (const host of hosts) host.start();
    this.#awaitReady(hosts);
  }

  #awaitReady(hosts: readonly DiskHost[]): void {
    this.#await(() => hosts.every(({ node }) => node.replica.phase === "ready"), "joins");
    for (const host of hosts) this.#unwell.delete(host);
  }

  #pass(ms: number): void {
    const cluster = this.#cluster;
    const hurry = () => (this.#busyUntilMs = cluster.nowMs + 4_000);
    hurry();
    cluster.at(cluster.nowMs + Math.max(0, ms - 2_000), hurry);
    cluster.advance(ms);
  }

  #await(condition: () => boolean, rule: string): void {
    const fact = () => `not within ${patienceMs} ms, at ${Math.round(this.#cluster.nowMs)}`;
    hold(this.#cluster.advanceUntil(condition, patienceMs), rule, fact);
  }

  /** One browser behind a load balancer. After a logout it tries the old cookie, and logs in anew. */
  #browse(last: UserHistory | undefined): void {
    const [cluster, prng] = [this.#cluster, this.#prng];
    const isBusy = cluster.nowMs < this.#busyUntilMs;
    cluster.at(cluster.nowMs + scaled(prng, isBusy ? 0.1 : 100, isBusy ? 300 : 2_000), () => {
      if (!this.#isBrowsing) return;
      const isNew = last === undefined || prng.chance(last.isLoggedOut ? 0.5 : 0.02);
      const user = isNew ? new UserHistory(`user-${this.#users.length}`) : last;
      if (isNew) this.#users.push(user);
      const usual = oneOf(prng, ["read", "read", "read", "save", "save", "log out"] as const);
      const action = isNew ? "log in" : usual;
      this.#send(oneOf(prng, this.#hosts), user, action, () => this.#browse(user));
    });
  }

  /** Whether a save has waited through a stall during which its user has saved on another server. */
  #isOvertaken(host: DiskHost, user: UserHistory, sentMs: number): boolean {
    const stall = this.#stall;
    if (stall?.host !== host || this.#options.faultMs < limits.localStallMsMin) return false;
    return sentMs < stall.beganMs + this.#options.faultMs && user.hasSavedSince(stall.beganMs);
  }

  #send(host: DiskHost, user: UserHistory, action: Action, then = () => {}): void {
    const cluster = this.#cluster;
    const { id } = user;
    const sentMs = cluster.nowMs;
    const wasUnwell = this.#unwell.has(host);
    const value = `v${this.#values++}`;
    const attributes = [{ name: "value", value }];
    const what = `${action} ${value} on ${host.node.index} at ${sentMs.toFixed(1)}`;
    let isApplied = false;
    let isGivenUp = false;
    let isAnswered = false;
    let ranMs = sentMs;
    const command = (service: SessionService) => {
      ranMs = cluster.nowMs;
      if (action === "log in") isApplied = service.create(id, attributes, lifetime).applied;
      else user.note(`${what} runs at ${cluster.nowMs.toFixed(1)}`);
      // Nobody sees what a request reads after its user has given it up.
      if (action !== "log in" && !isGivenUp) {
        user.judge(service.get(id)?.attributes[0]?.value);
        this.judged.reads += 1;
      }
      if (action === "save") isApplied = service.patch(id, attributes, [], undefined).applied;
      else if (action === "log out") service.destroy(id);
      else if (action === "read") service.touch(id, undefined);
    };
    const replied = (reply: Reply) => {
      const isDone = reply === "done";
      isAnswered = true;
      this.#openRequests -= 1;
      if (isGivenUp) return;
      user.note(`${action} ${value} ${reply} at ${cluster.nowMs.toFixed(1)}`);
      const isOvertaken = action === "save" && this.#isOvertaken(host, user, sentMs);
      const mayFail = wasUnwell || this.#unwell.has(host) || isOvertaken;
      hold(isDone || mayFail, "one-fault-stays-where-it-is", () => `${what}: ${reply}`);
      if (isApplied) user.saved(value, ranMs, isDone ? cluster.nowMs : Number.POSITIVE_INFINITY);
      if (action === "log out" && reply !== "refused") user.loggedOut(isDone);
      if (!isDone) this.judged.unanswered += 1;
      else if (action !== "read") this.judged[action === "log out" ? "logouts" : "saves"] += 1;
      then();
    };
    // The save may still take effect, but it is older than all that its user saves from now on.
    const giveUp = () => {
      if (isAnswered || !host.node.isPaused) return;
      isGivenUp = true;
      user.note(`${what} is given up at ${cluster.nowMs.toFixed(1)}`);
      user.saved(value, ranMs, Number.POSITIVE_INFINITY);
      this.judged.unanswered += 1;
      then();
    };
    this.#openRequests += 1;
    if (action === "save") cluster.at(sentMs + saveTimeoutMs, giveUp);
    const patch = {
      verb: Verb.patch,
      requestId: 1,
      id,
      set: attributes,
      unset: [],
      ack: undefined,
    };
    const save = action === "save" ? patch : undefined;
    host.request(id, action === "read" ? "read" : "write", command, replied, save);
  }
}
