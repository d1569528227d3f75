import { readFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import type { RedisSite } from "../redis/redis-site.ts";
import { eventually } from "../until.ts";
import type { SidecarProcess } from "./sidecar-process.ts";

/** By config/manual/guarantees.md a node is out of reach if it reads no datagram for this long. */
const stallMs = 150;
/** The manual gives nodes 3 s to find each other. After a mere stall they need much less. */
const aftermathMs = 1_000;
const pingMs = 20;

export interface Span {
  readonly fromMs: number;
  readonly toMs: number;
}

/**
 * Returns the time for which a node's silence suspends the promises, if it does. `lostMs` is the
 * part in which the machine let nobody run. A silence that is a stall even without that part is the
 * node's own doing.
 */
export function starvedSpan({ fromMs, toMs }: Span, lostMs: number): Span | undefined {
  const silenceMs = toMs - fromMs;
  if (silenceMs < stallMs || silenceMs - lostMs >= stallMs) return undefined;
  return { fromMs, toMs: toMs + aftermathMs };
}

export function overlaps(one: Span, other: Span): boolean {
  return one.fromMs <= other.toMs && other.fromMs <= one.toMs;
}

/** Running sums of the time that the machine has withheld, in milliseconds. */
interface Sample {
  readonly atMs: number;
  /** The node was runnable, but had no core. */
  readonly waitedMs: number;
  /** For each core: the hypervisor ran something else. */
  readonly stolenMs: readonly number[];
  /** This process was due to run, and did not. */
  readonly lateMs: number;
}

interface Watched {
  readonly socket: Socket;
  /** Undefined while the node does not listen. */
  heard: Sample | undefined;
}

/**
 * Nodes are one store only while they are in reach, which includes that they read their datagrams
 * in time. A starved process does not. This watch pings the nodes, and asks the kernel whether a
 * silence was the machine's doing. A node that computes or blocks for long is not starved.
 */
export class StallWatch {
  /** The times in which the promises do not hold. `settle` brings it up to date. */
  readonly starved: Span[] = [];
  readonly #site: RedisSite;
  readonly #watched = new Map<SidecarProcess, Watched>();
  readonly #timer = setInterval(() => this.#ping(), pingMs);
  #awake = { atMs: performance.now(), busyMs: busyMs(), lateMs: 0 };

  constructor(site: RedisSite, nodes = site.nodes) {
    this.#site = site;
    for (const node of nodes) this.watch(node);
  }

  /** The node runs, or is about to. */
  watch(node: SidecarProcess): void {
    const socket = connect(this.#site.socketOf(this.#site.nodes.indexOf(node)));
    const watched: Watched = { socket, heard: this.#sample(node) };
    this.#watched.set(node, watched);
    socket.on("error", () => {
      watched.heard = undefined;
    });
    socket.on("data", () => this.#note(node, watched));
  }

  /** Call it before the test itself stops or freezes a node. */
  unwatch(node: SidecarProcess): void {
    const watched = this.#watched.get(node);
    if (watched === undefined) return;
    this.#note(node, watched);
    watched.socket.destroy();
    this.#watched.delete(node);
  }

  /** Resolves when no silence that began before now is still going on. */
  async settle(): Promise<void> {
    const nowMs = performance.now();
    const isHeard = ({ heard }: Watched) => heard !== undefined && heard.atMs > nowMs;
    await eventually(() => [...this.#watched.values()].every(isHeard), "all nodes answer PING");
  }

  close(): void {
    clearInterval(this.#timer);
    for (const node of this.#watched.keys()) this.unwatch(node);
  }

  #ping(): void {
    this.#lateMs();
    for (const [node, { socket }] of this.#watched) {
      if (socket.destroyed) this.watch(node);
      else socket.write("PING\r\n");
    }
  }

  #note(node: SidecarProcess, watched: Watched): void {
    const [from, to] = [watched.heard, this.#sample(node)];
    watched.heard = to;
    if (from === undefined) return;
    const stolen = to.stolenMs.map((ms, core) => ms - (from.stolenMs[core] ?? ms));
    const lostMs = to.waitedMs - from.waitedMs + Math.max(to.lateMs - from.lateMs, ...stolen);
    const span = starvedSpan({ fromMs: from.atMs, toMs: to.atMs }, lostMs);
    if (span !== undefined) this.starved.push(span);
  }

  #sample({ pid }: SidecarProcess): Sample {
    const [, waitedNs = "0"] = readProc(`${pid}/schedstat`).split(" ");
    // The eighth number of a core is its steal time, in hundredths of a second.
    const cores = [...readProc("stat").matchAll(/^cpu\d+(?: \d+){7} (\d+)/gm)];
    return {
      atMs: performance.now(),
      waitedMs: Number(waitedNs) / 1e6,
      stolenMs: cores.map(([, ticks]) => 10 * Number(ticks)),
      lateMs: this.#lateMs(),
    };
  }

  /** This process is the witness of a whole machine that stands still. Its own work is no delay. */
  #lateMs(): number {
    const [last, atMs, nowBusyMs] = [this.#awake, performance.now(), busyMs()];
    const overdueMs = atMs - last.atMs - pingMs - (nowBusyMs - last.busyMs);
    this.#awake = { atMs, busyMs: nowBusyMs, lateMs: last.lateMs + Math.max(0, overdueMs) };
    return this.#awake.lateMs;
  }
}

function busyMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

/** The text is empty if the process does not run, or if this is not Linux. */
function readProc(path: string): string {
  try {
    return readFileSync(`/proc/${path}`, "latin1");
  } catch {
    return "";
  }
}
