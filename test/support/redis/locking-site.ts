/**
 * PHP workers that lock, read and save sessions on virtual nodes, and the judge of their saves. Each
 * save appends a token, so a token is lost if two holders of a lock both save.
 *
 * Like phpredis, a worker does not check its lock before it saves, reconnects silently between two
 * commands, and repeats no command but a request for the lock that has timed out. It releases only a
 * lock that it was told about. So a second judge rejects a lock that nobody holds.
 */

import { strict as assert } from "node:assert";
import type { Socket } from "node:net";
import type { TestContext } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { isAwaited } from "../../../src/core/peer-view.ts";
import { limits as localLimits } from "../../../src/local/limits.ts";
import { limits as redisLimits } from "../../../src/local/redis/limits.ts";
import { RedisServer } from "../../../src/local/redis/server/redis-server.ts";
import { FakeSocket } from "../client/fake-socket.ts";
import { limits } from "../limits.ts";
import { virtualService } from "../replica/virtual-service.ts";
import { type ClusterOptions, type RunningClocks, VirtualCluster } from "../virtual-cluster.ts";
import { encodeCommand, ReplyReader } from "./redis-replies.ts";
import { takeOverRenewals } from "./virtual-redis.ts";

const unlockSha = "b70c2384248f88e6b75b9f89241a180f856ad852";
/** As in the manual's php.ini. */
const readTimeoutMs = 7_000;
/** How long a lock may be nobody's on a node that runs. */
const strandedMsMax = 1_000;
export const sessionOf = (user: number) => `PHPREDIS_SESSION:${String(user).padStart(26, "a")}`;
export const lockOf = (user: number) => `${sessionOf(user)}_LOCK`;

interface Host {
  readonly server: RedisServer;
  readonly sockets: FakeSocket[];
  /** Commands wait in the kernel until then, as they do while systemd holds the socket. */
  awayUntilMs: number;
  /** Since when the node runs without a fault. */
  backMs: number;
  readonly renew: () => void;
  renewedMs: number;
}

export class LockingSite {
  readonly cluster: VirtualCluster;
  readonly hosts: Host[] = [];
  acknowledged: [user: number, token: string][] = [];
  /** The node of each save that no peer has received or has to confirm, by token. */
  readonly #savedAlone = new Map<string, number>();
  /** This runs after a node has taken a command, and before it sends anything to its peers. */
  afterCommand = (_node: number, _name: string): void => {};
  readonly #t: TestContext;
  readonly #waits = new Set<() => void>();
  readonly #workers = new Map<string, Worker>();
  #minority = { nodes: [] as readonly number[], untilMs: 0 };

  constructor(t: TestContext, options: Partial<ClusterOptions> = {}) {
    this.#t = t;
    this.cluster = new VirtualCluster({ seed: 1, nodes: 3, ...options });
    // The first node is the oldest, and so coordinates.
    for (const { index } of this.cluster.nodes) {
      this.start(index);
      this.cluster.advance(2);
    }
    this.cluster.advance(4_000 + limits.cautionMs);
  }

  /** Lets virtual time pass until the story has ended. Each node serves two requests before it. */
  async run(story: () => Promise<unknown>): Promise<void> {
    await turn();
    let isOver = false;
    const warmUp = async () => {
      for (const node of this.hosts.keys()) {
        for (const _ of [1, 2]) await this.worker(node, 999).request(20, false);
      }
    };
    const told = warmUp().then(story);
    void Promise.allSettled([told]).then(() => {
      isOver = true;
    });
    for (const endMs = this.cluster.nowMs + 600_000; !isOver; await turn()) {
      assert(this.cluster.nowMs < endMs, "the story ends");
      this.cluster.advance(1);
      this.#renewLocks();
      for (const look of this.#waits) look();
      if (Math.round(this.cluster.nowMs) % 50 === 0) this.#judgeLocks();
    }
    await told;
  }

  #renewLocks(): void {
    const { nowMs } = this.cluster;
    for (const host of this.hosts) {
      if (nowMs < Math.max(host.awayUntilMs, host.renewedMs + redisLimits.redisLockRenewMs))
        continue;
      host.renewedMs = nowMs;
      host.renew();
    }
  }

  until(condition: () => boolean): Promise<void> {
    return new Promise((resolve) => {
      const look = () => condition() && this.#waits.delete(look) && resolve();
      this.#waits.add(look);
      look();
    });
  }

  pass(ms: number): Promise<void> {
    const endMs = this.cluster.nowMs + ms;
    return this.until(() => this.cluster.nowMs >= endMs);
  }

  worker(node: number, user: number): Worker {
    const worker = new Worker(this, node, user, `w${this.#workers.size}`);
    this.#workers.set(worker.token, worker);
    return worker;
  }

  #judgeLocks(): void {
    const { nowMs } = this.cluster;
    for (const [token, { node, user, leftMs, hasDied }] of this.#workers) {
      const { backMs, awayUntilMs } = this.host(node);
      if (hasDied || nowMs <= Math.max(leftMs, backMs, awayUntilMs) + strandedMsMax) continue;
      const { replica, now } = this.cluster.node(node);
      const lock = replica.sessions.get(lockOf(user), now);
      const isHeld = lock?.attributes.some(({ value }) => value?.slice(1) === token);
      assert(!isHeld, `nobody has held the lock ${token} of node ${node} for a second`);
    }
  }

  /** As a real socket does, it reports its end soon after either side has closed it. */
  connect(node: number): FakeSocket {
    const { server, sockets } = this.host(node);
    const socket = new FakeSocket(true, () => {});
    sockets.push(socket);
    server.accept(socket as unknown as Socket);
    const isAwake = () => this.cluster.nowMs >= this.host(node).awayUntilMs;
    void this.until(() => !socket.writable && isAwake()).then(() => socket.emit("close"));
    return socket;
  }

  host(node: number): Host {
    return this.hosts[node] as Host;
  }

  start(index: number): void {
    const node = this.cluster.node(index);
    node.start();
    const service = virtualService(this.cluster, node);
    const hello = () => ({ ...service.hello(), node: `node-${index}` });
    const server = new RedisServer({ path: "", service: { ...service, hello } });
    // Their timers are real, and would make a seed depend on the speed of the machine.
    server.parts.garbage.stop();
    const renew = takeOverRenewals(server);
    this.#t.after(() => server.close());
    const { nowMs } = this.cluster;
    this.hosts[index] = { server, sockets: [], awayUntilMs: 0, backMs: nowMs, renew, renewedMs: 0 };
  }

  acknowledge(node: number, user: number, token: string): void {
    this.acknowledged.push([user, token]);
    if (!this.#isAlone(node)) return;
    this.#savedAlone.set(token, node);
    const isShared = () =>
      this.cluster.live
        .filter(({ index }) => index !== node)
        .flatMap(({ replica }) => replica.store.peek(sessionOf(user))?.attributes ?? [])
        .some(({ value }) =>
          Buffer.from(value ?? "")
            .toString()
            .split(",")
            .includes(token),
        );
    const isSafe = () => !this.#isAlone(node) || isShared();
    void this.until(isSafe).then(() => this.#savedAlone.delete(token));
  }

  #isAlone(index: number): boolean {
    const node = this.cluster.node(index);
    return node.running && ![...node.replica.peers.up()].some(isAwaited);
  }

  /** As the manual says, a node that dies while all its peers are left out loses what only it has. */
  kill(node: number): void {
    if (this.#isAlone(node)) {
      this.acknowledged = this.acknowledged.filter(
        ([, token]) => this.#savedAlone.get(token) !== node,
      );
    }
    for (const worker of this.#workers.values()) worker.hasDied ||= worker.node === node;
    this.#interrupt(node);
    this.cluster.node(node).kill();
    this.#disconnect(node);
  }

  /** Stops a node as planned, but without waiting for its requests. */
  async stop(node: number): Promise<void> {
    this.host(node).awayUntilMs = Number.POSITIVE_INFINITY;
    await this.pass(50);
    void this.host(node).server.close();
    this.#disconnect(node);
    this.cluster.node(node).leave();
    await this.until(() => !this.cluster.node(node).running);
  }

  freeze(node: number, ms: number, running: RunningClocks = "wall", queuedMax = 0): Promise<void> {
    this.host(node).awayUntilMs = this.cluster.nowMs + ms;
    this.#interrupt(node);
    this.cluster.node(node).pause(ms, running, queuedMax);
    const [{ server }, beganMs] = [this.host(node), this.cluster.node(node).now.monotonicMs];
    // As in a sidecar, the server learns of the pause before it reads what has waited.
    return this.pass(ms).then(() => {
      const endedMs = this.cluster.node(node).now.monotonicMs;
      if (running !== "neither")
        server.stalls.paused(beganMs, endedMs, running === "wall" ? ms : 0);
    });
  }

  /**
   * As the manual says, a request shares its session with others once a crash or a stall of its
   * sidecar has let its lock lapse. This excuses the saves of requests that have overlapped with it.
   */
  #hasSharedLock(token: string): boolean {
    const { user, lockedMs, savedMs } = this.#workers.get(token) as Worker;
    return [...this.#workers.values()].some(
      (other) =>
        other.user === user &&
        other.wasInterrupted &&
        other.savedMs > other.lockedMs + redisLimits.redisLockKeepAliveTimeoutMs &&
        other.lockedMs <= savedMs &&
        lockedMs <= other.savedMs,
    );
  }

  #interrupt(node: number): void {
    for (const worker of this.#workers.values()) worker.wasInterrupted ||= worker.node === node;
  }

  /** As the manual says, `nodesMin` does not protect the minority's saves in the first 3 s. */
  isProtected(node: number): boolean {
    return !this.#minority.nodes.includes(node) || this.cluster.nowMs > this.#minority.untilMs;
  }

  async cutOff(nodes: readonly number[], ms: number): Promise<void> {
    this.#minority = { nodes, untilMs: this.cluster.nowMs + Math.min(ms, 3_000) };
    this.cluster.linked = (from, to) => nodes.includes(from) === nodes.includes(to);
    await this.pass(ms);
    this.cluster.linked = () => true;
  }

  /** Fails unless every node has every acknowledged save. */
  async judge(): Promise<void> {
    this.cluster.advance(limits.cautionMs);
    for (const { index } of this.cluster.live) {
      for (const user of new Set(this.acknowledged.map(([user]) => user))) {
        const tokens = (await this.worker(index, user).ask("GET", sessionOf(user)))?.split(",");
        const lost = this.acknowledged.filter(
          ([of, each]) => of === user && !tokens?.includes(each) && !this.#hasSharedLock(each),
        );
        assert.deepEqual(
          lost,
          [],
          `seed ${this.cluster.options.seed}: lost saves ${lost.join(" ")}`,
        );
      }
    }
  }

  #disconnect(node: number): void {
    this.host(node).awayUntilMs = Number.POSITIVE_INFINITY;
    for (const socket of this.host(node).sockets) socket.destroy();
  }
}

/** One request of a user. */
export class Worker {
  readonly token: string;
  readonly node: number;
  readonly user: number;
  /** Since when it neither has its lock nor waits to be told, or Infinity while it does. */
  leftMs = Number.POSITIVE_INFINITY;
  /** Whether its server has crashed. */
  hasDied = false;
  wasInterrupted = false;
  /** When it last asked for its lock, and when its save was acknowledged. */
  lockedMs = 0;
  savedMs = 0;
  readonly #site: LockingSite;
  #socket: FakeSocket | undefined;
  #content = "";
  #isLocked = false;

  constructor(site: LockingSite, node: number, user: number, token: string) {
    this.#site = site;
    this.node = node;
    this.user = user;
    this.token = token;
  }

  /** A lost connection gives the error `-closed`, and a silent one `-timeout`. */
  ask(...command: string[]): Promise<string | null> {
    return this.pipeline([command]);
  }

  /** Sends the commands at once, and returns the first reply. */
  async pipeline(commands: readonly string[][]): Promise<string | null> {
    const site = this.#site;
    const endMs = site.cluster.nowMs + readTimeoutMs;
    const isAwake = () => site.cluster.nowMs >= site.host(this.node).awayUntilMs;
    let socket: FakeSocket | undefined;
    const [used, { node }] = [this.#socket, this];
    // The kernel keeps a command for a node that is away, even if its client has given up.
    const sent = site.until(isAwake).then(async function send(): Promise<FakeSocket> {
      if (!isAwake()) return site.until(isAwake).then(send);
      socket = used?.writable ? used : site.connect(node);
      socket.emit("data", Buffer.concat(commands.map((command) => encodeCommand(command))));
      for (const [name] of commands) site.afterCommand(node, name as string);
      return socket;
    });
    const hasEnded = () => socket !== undefined && (socket.taken.length > 0 || socket.destroyed);
    await site.until(() => hasEnded() || site.cluster.nowMs >= endMs);
    this.#socket = hasEnded() ? socket : undefined;
    if (this.#socket === undefined) {
      void sent.then((abandoned) => site.until(isAwake).then(() => abandoned.emit("end")));
      return "-timeout";
    }
    if (this.#socket.taken.length === 0) return "-closed";
    const replies = new ReplyReader();
    for (const chunk of this.#socket.taken.splice(0)) replies.feed(chunk);
    return replies.next() as string | null;
  }

  async tryLock(): Promise<boolean> {
    return (await this.#askForLock()) === "+OK";
  }

  async #askForLock(): Promise<string | null> {
    this.leftMs = Number.POSITIVE_INFINITY;
    this.lockedMs = this.#site.cluster.nowMs;
    const reply = await this.ask("SET", lockOf(this.user), this.token, "NX", "PX", "30000");
    this.#isLocked = reply === "+OK";
    if (!this.#isLocked) this.leftMs = this.#site.cluster.nowMs;
    return reply;
  }

  async read(): Promise<boolean> {
    const reply = await this.ask("GET", sessionOf(this.user));
    this.#content = reply ?? "";
    return !reply?.startsWith("-");
  }

  /** Polls for the lock for two seconds, and reads the session. */
  async begin(): Promise<boolean> {
    for (let tries = 0; tries < 100; tries++) {
      const reply = await this.#askForLock();
      if (reply === "+OK") return this.read();
      if (reply === "-closed") return false;
      await this.#site.pass(20);
    }
    return false;
  }

  async save(): Promise<boolean> {
    const content = `${this.#content},${this.token}`;
    const isSaved = (await this.ask("SETEX", sessionOf(this.user), "1800", content)) === "+OK";
    if (isSaved) this.savedMs = this.#site.cluster.nowMs;
    if (isSaved && this.#site.isProtected(this.node))
      this.#site.acknowledge(this.node, this.user, this.token);
    return isSaved;
  }

  async unlock(): Promise<string | null> {
    const site = this.#site;
    const ask = () => this.ask("EVALSHA", unlockSha, "1", lockOf(this.user), this.token);
    let reply = await ask();
    // A real node repeats a refused command just after its start. The timers of `StartHold` are real.
    const isHeld = () => site.cluster.nowMs < site.host(this.node).backMs + localLimits.startHoldMs;
    while (reply?.startsWith("-") && reply !== "-closed" && isHeld()) {
      await site.pass(localLimits.startRetryMs);
      reply = await ask();
    }
    this.leftMs = site.cluster.nowMs;
    return reply;
  }

  /** Returns whether the request has succeeded. */
  async request(ms = 0, saves = true): Promise<boolean> {
    let isDone = await this.begin();
    await this.#site.pass(ms);
    if (isDone && saves) isDone = await this.save();
    else if (isDone) await this.ask("EXPIRE", sessionOf(this.user), "1800");
    if (this.#isLocked) await this.unlock();
    this.#socket?.destroy();
    return isDone;
  }
}
