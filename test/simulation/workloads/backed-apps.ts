import type { Prng } from "../../../src/base/prng.ts";
import type { WriteOutcome } from "../../../src/core/commands/commands.ts";
import type { CoreEvent } from "../../../src/core/outbox.ts";
import type { SessionService } from "../../../src/local/service.ts";
import { compareStamps, type Stamp } from "../../../src/session/stamp.ts";
import { limits } from "../../support/limits.ts";
import type { Excuse } from "../judges/excuses.ts";
import { demandIdleTraffic } from "../judges/idle-traffic.ts";
import { hold, Violation } from "../judges/violation.ts";
import type { AppOptions } from "../options.ts";
import { exponential, oneOf, prngFor } from "../world/chance.ts";
import { type Reply, Request } from "../world/request.ts";
import type { SimBacking } from "../world/sim-backing.ts";
import type { Life, SimNode } from "../world/sim-node.ts";
import type { Trace } from "../world/trace.ts";
import { Apps, type AppsShell } from "./apps.ts";
import { BackedWrites, includes, throughStoreMs, type Write } from "./backed-writes.ts";

interface Shell extends AppsShell {
  readonly trace: Trace;
  advance(untilMs: number): void;
}

interface Session {
  readonly id: string;
  readonly writes: Write[];
  /** What was written, by `cellOf`. */
  readonly values: Map<string, string>;
}

const names = ["cart", "page", "token"];
const lifetime = { idleMs: 0, absoluteMs: 0 };
const drainMsMax = 60_000;
const settleMs = 5_000;

/** Returning users, on nodes with memory for few of them; see config/manual/storage.md. */
export class BackedApps {
  #operations = 0;
  /** They compete for locks, counters and codes. */
  readonly #competitors: Apps;
  /** How many records each start has taken from its disk. */
  readonly #restored = new Map<Life, number>();
  /** The most tombstones that each start has held. */
  readonly #tombstones = new WeakMap<Life, number>();
  /** How many records each node had pulled when its backlog last had room for its peers' writes. */
  readonly #pulledBefore = new WeakMap<Life, number>();
  #valueNumber = 0;
  /** A node that follows another time moves stamps, so a value may have one that no write had. */
  #hasRestamped = false;
  readonly #shell: Shell;
  readonly #options: AppOptions;
  readonly #backing: SimBacking;
  readonly #writes: BackedWrites;
  readonly #prng: Prng;
  readonly #sessions: Session[] = [];
  readonly #open = new Set<Request>();
  readonly #haveWarned = new WeakSet<Life>();
  readonly #writeOf = new WeakMap<Request, Write>();

  constructor(
    shell: Shell,
    options: AppOptions,
    backing: SimBacking,
    isOver: (atMs: number) => boolean,
  ) {
    this.#shell = shell;
    this.#options = options;
    this.#backing = backing;
    this.#writes = new BackedWrites(shell, backing);
    this.#competitors = new Apps(shell, options, isOver);
    this.#prng = prngFor(shell.options.seed, "returning users");
    const again = () => {
      const atMs = shell.nowMs + exponential(this.#prng, options.thinkMs);
      if (isOver(atMs)) return;
      shell.at(atMs, () => {
        if (isOver(atMs)) return;
        this.#visit();
        again();
      });
    };
    again();
  }

  get operations(): number {
    return this.#operations + this.#competitors.operations;
  }

  afterTurn(node: SimNode): void {
    const { label } = node;
    const life = node.life as Life;
    const { store, backing, restoration } = life.replica;
    hold(store.stubs.size === 0, "caches-keep-no-stubs", () => `${label} has ${store.stubs.size}`);
    if (restoration.deltas > 0) this.#restored.set(life, restoration.deltas);
    // All that is in memory may join a backlog that has reached its last bound, also after a rollback.
    const tombstones = Math.max(this.#tombstones.get(life) ?? 0, store.tombstoneCount);
    this.#tombstones.set(life, tombstones);
    const memories = 2 + this.#backing.rollbacks + tombstones / store.memory.countMax;
    const bound = limits.backlogFullForPeers + memories / limits.backlogShare;
    const fullness = backing?.fullness ?? 0;
    // What reads pull from peers comes on top of a full backlog.
    const { recordsReceived } = life.replica.counters.reconcile;
    if (!backing?.refusesDeltas) this.#pulledBefore.set(life, recordsReceived);
    const pulled = recordsReceived - (this.#pulledBefore.get(life) ?? 0);
    const share = 1 - bound / fullness;
    const isBounded =
      fullness <= bound ||
      share * (backing?.backlog.size ?? 0) <= pulled ||
      this.#isSurplusOfDisks(node, share);
    hold(isBounded, "backlogs-are-bounded", () => `${label} has ${fullness} times its bound`);
  }

  /** What disks have beyond memory comes on top, until the backing store has answered for a while. */
  #isSurplusOfDisks({ life }: SimNode, share: number): boolean {
    const { nodes, nowMs } = this.#shell;
    const restored = [...this.#restored.values()].reduce((sum, count) => sum + count, 0);
    const troubledMs = Math.max(...nodes.map((node) => this.#backing.troubledMs(node)));
    const startedMs = Math.max(...nodes.map((node) => node.life?.readyMs ?? 0));
    const isRecent = nowMs < Math.max(troubledMs, startedMs) + settleMs;
    return isRecent && share * (life?.replica.backing?.backlog.size ?? 0) <= restored;
  }

  onEvent({ life }: SimNode, { event }: CoreEvent): void {
    if (event === "time_followed") this.#hasRestamped = true;
    if (event === "sessions_left_behind") this.#haveWarned.add(life as Life);
  }

  /** A node that stops in order loses nothing without a word, unless its successor is just gone. */
  onLeft(node: SimNode): void {
    const { life, label } = node;
    const { faults, reach, nowMs } = this.#shell;
    const lost = this.#writes
      .ending(node)
      // A node notices a rollback only by asking the store, which it does once a second.
      .filter(({ wasRolledBack }) => !wasRolledBack || this.#backing.hasLooked(life as Life))
      .find(({ answeredMs }) => answeredMs <= nowMs);
    const isCalm = faults.lostMs < nowMs - settleMs && !reach.wasAnyCut(nowMs);
    const fact = () => `${label} leaves at ${nowMs} ms with ${show(lost as Write)}`;
    const mayLose = !isCalm || this.#haveWarned.has(life as Life);
    hold(lost === undefined || mayLose, "leaving-loses-nothing", fact);
  }

  onEnd(node: SimNode): void {
    this.#writes.ending(node);
  }

  /** Call it when all faults have ended. */
  check(): void {
    const { nodes, tally } = this.#shell;
    this.#pass(settleMs);
    this.#drain();
    this.#pass(throughStoreMs);
    this.#drain();
    for (const { node, sentMs } of this.#open) {
      hold(false, "requests-are-answered", () => `${node.label} keeps one of ${sentMs} ms`);
    }
    for (const { id, writes } of this.#sessions) {
      const stored = this.#backing.memory.records.get(id);
      for (const write of writes.filter(({ answeredMs }) => Number.isFinite(answeredMs))) {
        const fact = () => `it lacks ${show(write)}`;
        if (includes(stored, write)) tally.count("commands");
        else tally.failed("commands", this.#writes.excuseLoss(write), "all-is-stored", fact);
      }
    }
    const running = nodes.filter((node) => node.running);
    for (const node of running) this.#readAll(node, true);
    this.#competitors.check((node, id) => this.#finalValue(node, id));
    this.#readAll(oneOf(this.#prng, running), false);
    const inboxes = running.map(({ inbox }) => inbox);
    demandIdleTraffic(inboxes, (ms) => this.#pass(ms), true);
    for (const node of nodes) if (node.running) node.crash();
    for (const node of nodes) node.start();
    this.#pass(settleMs);
    this.#drain();
    this.#readAll(oneOf(this.#prng, nodes), false);
  }

  #visit(): void {
    const prng = this.#prng;
    const node = this.#anyNode();
    const among = prng.chance(0.5) ? this.#sessions.slice(-8) : this.#sessions;
    const session = prng.chance(0.2) ? undefined : prng.pick(among);
    if (node === undefined) return;
    if (session === undefined) this.#logIn(node);
    else if (prng.chance(0.4)) this.#read(session, node);
    else this.#change(session, node);
  }

  #logIn(node: SimNode): void {
    const session = { id: `user-${this.#sessions.length}`, writes: [], values: new Map() };
    this.#sessions.push(session);
    const request = this.#writing(session, node);
    const command = () => {
      const values = this.#valuesOf(names);
      this.#write(session, request, values, (to) => to.create(session.id, values, lifetime));
    };
    request.plain(session.id, command, "create");
  }

  #change(session: Session, node: SimNode): void {
    const { id } = session;
    const prng = this.#prng;
    const request = this.#writing(session, node);
    const command = () => {
      if (!this.#checkRead(session, request)) return;
      if (prng.chance(0.12)) return this.#write(session, request, [], (to) => to.destroy(id));
      const isWhole = prng.chance(0.4);
      const values = this.#valuesOf(isWhole ? names : [oneOf(prng, names)]);
      this.#write(session, request, values, (to) =>
        isWhole ? to.set(id, values, lifetime) : to.patch(id, values, [], undefined),
      );
    };
    if (prng.chance(0.15)) request.conditional([id], command);
    else request.plain(id, command);
  }

  /** Values differ little, so that large ones travel as differences. */
  #valuesOf(written: readonly string[]): { name: string; value: string }[] {
    // A save of the same values is no write, and requests that have waited run at one count.
    this.#valueNumber = Math.max(this.#valueNumber + 1, this.#operations);
    const value = `${this.#valueNumber}`.padEnd(this.#options.valueBytes / names.length, ".");
    return written.map((name) => ({ name, value }));
  }

  #write(
    { id, writes, values: all }: Session,
    request: Request,
    values: readonly { name: string; value: string }[],
    command: (service: SessionService) => WriteOutcome,
  ): void {
    const { node, life } = request;
    if (life.service.backing?.refuses(values.length === 0)) return;
    const { stamp } = command(life.service);
    if (stamp === undefined) return;
    for (const { name, value } of values) all.set(cellOf(name, stamp), value);
    const written = values.map(({ name }) => name);
    const write = this.#writes.add(node, {
      id,
      names: written,
      stamp,
      isLogin: writes.length === 0,
    });
    this.#shell.trace.note(write.writtenMs, "write", node.index, `${id} ${written}`);
    writes.push(write);
    this.#writeOf.set(request, write);
  }

  /** A request whose write, once it is answered, is read on any node. */
  #writing(session: Session, node: SimNode): Request {
    const request = this.#request(node, (reply) => {
      const write = this.#writeOf.get(request);
      if (write === undefined || reply !== "done") return;
      write.answeredMs = this.#shell.nowMs;
      this.#shell.at(this.#shell.nowMs + 0.01, () => {
        const reader = this.#prng.chance(0.5) ? this.#anyNode() : undefined;
        if (reader !== undefined) this.#read(session, reader);
      });
    });
    return request;
  }

  #read(session: Session, node: SimNode): void {
    const request = this.#request(node, () => {});
    request.plain(session.id, () => this.#checkRead(session, request));
  }

  /** Returns whether there is a session. */
  #checkRead({ id, writes, values }: Session, { node, life, sentMs }: Request): boolean {
    const view = life.service.get(id);
    const { nowMs, trace } = this.#shell;
    const where = `${node.label} at ${nowMs} ms, asked at ${sentMs} ms,`;
    trace.note(nowMs, "read", node.index, id);
    for (const { name, stamp, value } of view?.attributes ?? []) {
      const fact = () => `${where} shows ${value} as ${name} of ${id}`;
      const isMoved = this.#hasRestamped && [...values.values()].includes(value as string);
      hold(
        values.get(cellOf(name, stamp)) === value || isMoved,
        "reads-show-what-was-written",
        fact,
      );
    }
    const shows = ({ names: written, stamp }: Write) => {
      // A logout that is under way may show already.
      if (view === undefined) return writes.some((write) => write.names.length === 0);
      const later = view.attributes.filter((each) => compareStamps(each.stamp, stamp) >= 0);
      return written.length > 0 && written.every((name) => later.some((at) => at.name === name));
    };
    const missed = writes.filter((write) => write.answeredMs < sentMs && !shows(write));
    let excuse: Excuse | undefined;
    // Without its login nothing of a session shows.
    for (const write of view === undefined ? missed.slice(0, 1) : missed) {
      const rule = write.names.length === 0 ? "logouts-stay" : "reads-include-answered-writes";
      const fact = () => `${where} ${view ? "misses" : "has no session after"} ${show(write)}`;
      const needed = view === undefined ? (writes[0] as Write) : write;
      excuse = this.#writes.excuseMiss(node, needed, sentMs);
      hold(excuse !== undefined, rule, fact);
    }
    this.#shell.tally.count("reads", excuse);
    return view !== undefined;
  }

  /** Waits until all nodes are ready, and have nothing left to save. */
  #drain(): void {
    const shell = this.#shell;
    const untilMs = shell.nowMs + drainMsMax;
    const isBusy = ({ life, ending }: SimNode) =>
      life !== undefined &&
      (ending || life.replica.state !== "ready" || life.replica.backing?.unsavedCount() !== 0);
    for (let busy = shell.nodes.find(isBusy); busy; busy = shell.nodes.find(isBusy)) {
      const { state, backing } = (busy.life as Life).replica;
      const fact = `${busy.label} is ${state}, and has ${backing?.unsavedCount()} records to save`;
      if (shell.nowMs >= untilMs) throw new Violation("backlogs-drain", fact, "liveness");
      this.#pass(100);
    }
  }

  /** `onlyCached`: those that the node answers from memory, where a stale one would be. */
  #readAll(node: SimNode, onlyCached: boolean): void {
    const { service } = node.life as Life;
    const { spoiled, memory } = this.#backing;
    for (const session of this.#sessions.filter(({ id }) => !onlyCached || !service.check(id))) {
      const { id } = session;
      if (memory.unreadable.has(id)) continue;
      this.#readAtRest(node, id, (request) => {
        this.#checkRead(session, request);
        const stored = memory.records.get(id);
        const [own, agreed] = [service.get(id), stored?.life.alive ? stored : undefined].map(
          (view) =>
            view?.attributes
              .flatMap(({ name, stamp }) => (names.includes(name) ? cellOf(name, stamp) : []))
              .sort()
              .join(),
        );
        const fact = () => `${node.label} shows ${own} of ${id}, and the backing store ${agreed}`;
        hold(own === agreed || spoiled.has(id), "caches-converge", fact);
      });
    }
  }

  #finalValue(node: SimNode, id: string): string | undefined {
    let value: string | undefined;
    this.#readAtRest(node, id, (request) => {
      value = request.get(id);
    });
    return value;
  }

  #readAtRest(node: SimNode, id: string, look: (request: Request) => void): void {
    let reply: Reply | undefined;
    const untilMs = this.#shell.nowMs + settleMs;
    const request = this.#request(node, (given) => {
      reply = given;
    });
    request.plain(id, () => look(request));
    while (reply === undefined && this.#shell.nowMs < untilMs) this.#pass(1);
    const fact = () => `${node.label} at ${this.#shell.nowMs} ms: ${id} is ${reply}`;
    hold(reply === "done", "no-request-fails", fact);
  }

  #pass(ms: number): void {
    this.#shell.advance(this.#shell.nowMs + ms);
  }

  /** A balancer needs a moment to notice that a node stands still. */
  #anyNode(): SimNode | undefined {
    const takesPaused = this.#prng.chance(0.1);
    const isFound = (node: SimNode) => node.serving && (takesPaused || !node.paused);
    return this.#prng.pick(this.#shell.nodes.filter(isFound));
  }

  #request(node: SimNode, onReply: (reply: Reply) => void): Request {
    this.#operations += 1;
    const request: Request = new Request(this.#shell, node, (reply) => {
      this.#open.delete(request);
      onReply(reply);
    });
    this.#open.add(request);
    return request;
  }
}

function cellOf(name: string, { time, tag }: Stamp): string {
  return `${name} ${time} ${tag}`;
}

function show({ id, names: written, life, writer, writtenMs, storedMs }: Write): string {
  const what = written.length === 0 ? "the logout" : written.join(", ");
  const by = `${writer.name}${writer.life === life ? "" : ", since ended,"}`;
  return `${what} of ${id}, which ${by} wrote at ${writtenMs} ms, stored at ${storedMs} ms`;
}
