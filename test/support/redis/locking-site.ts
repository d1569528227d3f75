/**
 * PHP workers that lock, read and save sessions on virtual nodes, and the judge of their saves. Each
 * save appends a token, so a token is lost if two holders of a lock both save.
 *
 * Like phpredis, a worker does not check its lock before it saves, reconnects silently between two
 * commands, and repeats no command.
 */

import { strict as assert } from "node:assert";
import type { Socket } from "node:net";
import type { TestContext } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { isAwaited } from "../../../src/core/peer-view.ts";
import { RedisServer } from "../../../src/local/redis/server/redis-server.ts";
import { FakeSocket } from "../client/fake-socket.ts";
import { limits } from "../limits.ts";
import { virtualService } from "../replica/virtual-service.ts";
import { type ClusterOptions, VirtualCluster } from "../virtual-cluster.ts";
import { encodeCommand, ReplyReader } from "./redis-replies.ts";

const unlockSha = "b70c2384248f88e6b75b9f89241a180f856ad852";
export const sessionOf = (user: number) => `PHPREDIS_SESSION:${String(user).padStart(26, "a")}`;
export const lockOf = (user: number) => `${sessionOf(user)}_LOCK`;

interface Host {
  readonly server: RedisServer;
  readonly sockets: FakeSocket[];
  /** Commands wait in the kernel until then, as they do while systemd holds the socket. */
  awayUntilMs: number;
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
  #workers = 0;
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
      for (const look of this.#waits) look();
    }
    await told;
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
    return new Worker(this, node, user, `w${this.#workers++}`);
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
    // Its timer is real, and would make a seed depend on the speed of the machine.
    server.databases.garbage.stop();
    this.#t.after(() => server.close());
    this.hosts[index] = { server, sockets: [], awayUntilMs: 0 };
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

  freeze(node: number, ms: number): Promise<void> {
    this.host(node).awayUntilMs = this.cluster.nowMs + ms;
    this.cluster.node(node).sleep(ms);
    return this.pass(ms);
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
          ([of, each]) => of === user && !tokens?.includes(each),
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
  readonly #site: LockingSite;
  readonly #node: number;
  readonly #user: number;
  #socket: FakeSocket | undefined;
  #content = "";

  constructor(site: LockingSite, node: number, user: number, token: string) {
    this.#site = site;
    this.#node = node;
    this.#user = user;
    this.token = token;
  }

  /** A lost connection gives the error `-closed`. */
  async ask(...command: string[]): Promise<string | null> {
    const site = this.#site;
    await site.until(() => site.cluster.nowMs >= site.host(this.#node).awayUntilMs);
    const { server, sockets, awayUntilMs } = site.host(this.#node);
    if (site.cluster.nowMs < awayUntilMs) return this.ask(...command);
    if (!this.#socket?.writable) {
      this.#socket = new FakeSocket(true, () => {});
      sockets.push(this.#socket);
      server.accept(this.#socket as unknown as Socket);
    }
    const socket = this.#socket;
    socket.emit("data", encodeCommand(command));
    site.afterCommand(this.#node, command[0] as string);
    await site.until(() => socket.taken.length > 0 || socket.destroyed);
    if (socket.taken.length === 0) return "-closed";
    const replies = new ReplyReader();
    for (const chunk of socket.taken.splice(0)) replies.feed(chunk);
    return replies.next() as string | null;
  }

  async tryLock(): Promise<boolean> {
    return (await this.ask("SET", lockOf(this.#user), this.token, "NX", "PX", "30000")) === "+OK";
  }

  async read(): Promise<boolean> {
    const reply = await this.ask("GET", sessionOf(this.#user));
    this.#content = reply ?? "";
    return !reply?.startsWith("-");
  }

  /** Polls for the lock for two seconds, and reads the session. */
  async begin(): Promise<boolean> {
    for (let tries = 0; tries < 100; tries++) {
      if (await this.tryLock()) return this.read();
      await this.#site.pass(20);
    }
    return false;
  }

  async save(): Promise<boolean> {
    const content = `${this.#content},${this.token}`;
    const isSaved = (await this.ask("SETEX", sessionOf(this.#user), "1800", content)) === "+OK";
    if (isSaved && this.#site.isProtected(this.#node))
      this.#site.acknowledge(this.#node, this.#user, this.token);
    return isSaved;
  }

  unlock(): Promise<string | null> {
    return this.ask("EVALSHA", unlockSha, "1", lockOf(this.#user), this.token);
  }

  /** Returns whether the request has succeeded. */
  async request(ms = 0, saves = true): Promise<boolean> {
    let isDone = await this.begin();
    await this.#site.pass(ms);
    if (isDone && saves) isDone = await this.save();
    else if (isDone) await this.ask("EXPIRE", sessionOf(this.#user), "1800");
    await this.unlock();
    this.#socket?.destroy();
    this.#socket?.emit("close");
    return isDone;
  }
}
