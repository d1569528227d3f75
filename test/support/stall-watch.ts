import { AssertionError } from "node:assert";
import { connect, type Socket } from "node:net";
import type { TestContext } from "node:test";
import { limits } from "./limits.ts";
import type { RedisSite } from "./redis-site.ts";
import type { SidecarProcess } from "./sidecar-process.ts";

/** A node that was taken for out of reach is asked again well within this time. */
const aftermathMs = 4 * limits.reachMs;

/**
 * Nodes are one store only while they are in reach, which includes that they read their datagrams
 * in time. A starved process does not. This watch tells from outside when that may have been so:
 * whenever a node has answered no PING for as long as its peers wait before they warn it.
 */
export class StallWatch {
  readonly #stalls: { readonly fromMs: number; readonly toMs: number }[] = [];
  /** `heardMs` is Infinity while the node does not listen yet. */
  readonly #watched = new Map<string, { readonly socket: Socket; heardMs: number }>();
  readonly #timer = setInterval(() => {
    for (const [path, { socket }] of this.#watched) {
      if (socket.destroyed) this.watch(path);
      else socket.write("PING\r\n");
    }
  }, 20);

  /** `path`: the Redis socket of a node that runs, or is about to. */
  watch(path: string): void {
    const node = { socket: connect(path), heardMs: performance.now() };
    this.#watched.set(path, node);
    node.socket.on("error", () => {
      node.heardMs = Number.POSITIVE_INFINITY;
    });
    node.socket.on("data", () => {
      this.#note(node.heardMs);
      node.heardMs = performance.now();
    });
  }

  /** Call it before the test itself stops or freezes a node. */
  unwatch(path: string): void {
    const node = this.#watched.get(path);
    if (node === undefined) return;
    this.#note(node.heardMs);
    node.socket.destroy();
    this.#watched.delete(path);
  }

  close(): void {
    clearInterval(this.#timer);
    for (const path of this.#watched.keys()) this.unwatch(path);
  }

  /** Whether all watched nodes were in reach for all of this time. Call it after `close`. */
  wasCalm(beginMs: number, endMs: number): boolean {
    return this.#stalls.every(({ fromMs, toMs }) => endMs < fromMs || toMs + aftermathMs < beginMs);
  }

  #note(fromMs: number): void {
    const toMs = performance.now();
    if (toMs - fromMs >= limits.barrierWarnMs) this.#stalls.push({ fromMs, toMs });
  }
}

/** Runs checks that hold while these nodes are in reach. If one was starved, a failure is a skip. */
export async function whileInReach(
  context: TestContext,
  site: RedisSite,
  nodes: readonly SidecarProcess[],
  check: () => Promise<void>,
): Promise<void> {
  const stalls = new StallWatch();
  for (const node of nodes) stalls.watch(site.socketOf(site.nodes.indexOf(node)));
  try {
    await check().finally(() => stalls.close());
  } catch (error) {
    if (!(error instanceof AssertionError) || stalls.wasCalm(0, performance.now())) throw error;
    context.skip(`the machine has starved a node: ${error.message}`);
  }
}
