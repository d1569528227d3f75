import { strict as assert } from "node:assert";
import type { Ack } from "../../../src/core/commands/commands.ts";
import type { KeyLease } from "../../../src/core/leases/leases.ts";
import { limits } from "../../../src/protocol/limits.ts";
import { type ClusterOptions, VirtualCluster, type VirtualNode } from "../virtual-cluster.ts";

/** Three settled nodes, and commands that let virtual time pass until they are answered. */
export function commandCluster(options: Partial<ClusterOptions> = {}) {
  const cluster = new VirtualCluster({ seed: 1, nodes: 3, ...options });
  cluster.resolve = (name) => [name];
  for (const node of cluster.nodes) {
    node.start();
    cluster.advance(10);
  }
  cluster.advance(2_000 + limits.cautionMs);
  assert(cluster.ready);

  function run<T>(node: VirtualNode, start: (done: (result: T) => void) => void) {
    const beganMs = cluster.nowMs;
    const answers: { result: T; ms: number }[] = [];
    start((result) => answers.push({ result, ms: cluster.nowMs - beganMs }));
    node.wake();
    while (answers.length === 0 && cluster.nowMs < beganMs + 10_000) cluster.advance(0.1);
    assert(answers[0], "the command is answered");
    return answers[0];
  }
  const write = ({ replica, now }: VirtualNode, id: string, value: string) =>
    replica.sessions.set(id, [{ name: "v", value }], { idleMs: 0, absoluteMs: 0 }, now);
  const held = ({ replica, now }: VirtualNode, id: string) =>
    replica.sessions.get(id, now)?.attributes.find(({ value }) => value !== undefined)?.value;
  const replicate = (node: VirtualNode, peers: Ack["peers"] = "all") =>
    run<number>(node, (done) =>
      node.replica.barrier.wait({ peers, timeoutMs: 500 }, node.now.monotonicMs, done),
    );
  return {
    cluster,
    /** The first is the oldest, and so the coordinator. */
    nodes: [cluster.node(0), cluster.node(1), cluster.node(2)] as const,
    write,
    held,
    replicate,
    save(node: VirtualNode, id: string, value: string) {
      write(node, id, value);
      return replicate(node);
    },
    read(node: VirtualNode, id: string) {
      const read = (done: (value: string | false | undefined) => void) =>
        node.replica.reads.resolve([id], "read", node.now.monotonicMs, (failure) =>
          done(failure === undefined && held(node, id)),
        );
      return run(node, read).result;
    },
    lease: (node: VirtualNode, ...ids: string[]) =>
      run<KeyLease | undefined>(node, (done) =>
        node.replica.leases.acquire(ids, node.now.monotonicMs, done),
      ),
    release: (node: VirtualNode, lease: KeyLease | undefined) =>
      run<boolean>(node, (done) => lease?.release(node.now.monotonicMs, done)).result,
  };
}
