import { strict as assert } from "node:assert";
import crypto from "node:crypto";
import { syncBuiltinESMExports } from "node:module";
import type { Socket } from "node:net";
import type { TestContext } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { isPageId } from "../../../src/local/redis/keyspace/key-ids.ts";
import {
  RedisServer,
  type RedisServerOptions,
} from "../../../src/local/redis/server/redis-server.ts";
import { originOf } from "../../../src/local/redis/sessions/record-origins.ts";
import type { StartHold } from "../../../src/local/start-hold.ts";
import { FakeSocket } from "../client/fake-socket.ts";
import { noiseBytes } from "../generators/noise.ts";
import { limits } from "../limits.ts";
import { virtualService } from "../replica/virtual-service.ts";
import { type ClusterOptions, VirtualCluster, type VirtualNode } from "../virtual-cluster.ts";
import { encodeCommand, type RedisReply, ReplyReader } from "./redis-replies.ts";

/** Sends a command and returns its reply, or with no command the next message. */
export type Ask = (...command: (string | number)[]) => Promise<RedisReply>;

/** The Redis protocol on two virtual nodes. Virtual time passes only while a reply is awaited. */
export function virtualRedis(
  t: TestContext,
  options: Partial<RedisServerOptions> = {},
  clusterOptions: Partial<ClusterOptions> = {},
) {
  seedRandomBytes(t);
  const replica = { originOf, isPage: isPageId, ...clusterOptions.replica };
  const cluster = new VirtualCluster({ seed: 1, nodes: 2, ...clusterOptions, replica });
  cluster.startAll();
  cluster.advance(3_000 + limits.cautionMs);
  assert(cluster.ready);

  function serve(node: VirtualNode, hold?: StartHold) {
    const plain = virtualService(cluster, node);
    const service = hold?.around(plain) ?? plain;
    const server = new RedisServer({ path: "", service, ...options });
    t.after(() => server.close());
    // Its timer is real, so on a slow machine it would scan the backing store in the middle of a test.
    if (clusterOptions.backing !== undefined) server.parts.garbage.stop();
    /** Sends the commands in one chunk, on a connection of their own. */
    const pipeline = async (commands: readonly string[][]) => {
      const ask = connect(server, Buffer.concat(commands.map(encodeCommand)));
      const replies: RedisReply[] = [];
      while (replies.length < commands.length) replies.push(await ask());
      return replies;
    };
    return { node, server, service, pipeline, connect: () => connect(server) };
  }

  function connect(server: RedisServer, first?: Buffer): Ask {
    const replies = new ReplyReader();
    const socket = new FakeSocket(true, () => {});
    server.accept(socket as unknown as Socket);
    if (first !== undefined) socket.emit("data", first);
    return async (...command) => {
      if (command.length > 0) socket.emit("data", encodeCommand(command.map(String)));
      for (let left = 100_000; left > 0; left--) {
        for (const chunk of socket.taken.splice(0)) replies.feed(chunk);
        const reply = replies.next();
        if (reply !== undefined) return reply;
        await turn();
        // A connection that has yielded, as on a slow machine, must not cost virtual time.
        if (socket.taken.length === 0) cluster.advance(0.25);
      }
      assert.fail(`no reply to ${command[0]}`);
    };
  }

  const sides = [serve(cluster.node(0)), serve(cluster.node(1))] as const;
  return {
    cluster,
    sides,
    serve,
    one: sides[0].connect(),
    two: sides[1].connect(),
    /** Lets the garbage get old, and both nodes collect it. */
    collect(): void {
      for (let round = 0; round < 3; round++) {
        for (const { server } of sides) while (server.parts.garbage.step());
        cluster.advance(limits.redisGarbageAgeMs);
      }
    },
  };
}

/** Disables the real timer of the session locks, and returns a function that runs one of its rounds. */
export function takeOverRenewals({ parts }: RedisServer): () => void {
  const { locks } = parts.sessions;
  const renew = locks.renew.bind(locks);
  locks.renew = () => {};
  return renew;
}

/** A random id decides how a collection is split, and so how many pages a test has to hold. */
function seedRandomBytes(t: TestContext): void {
  if ("mock" in crypto.randomBytes) return;
  let seed = 0;
  const { mock } = t.mock.method(crypto, "randomBytes", (size: number) => noiseBytes(seed++, size));
  syncBuiltinESMExports();
  t.after(() => {
    mock.restore();
    syncBuiltinESMExports();
  });
}

/** The items of an array, set or map, in order of their text. */
export function sortedItems(reply: RedisReply): RedisReply[] {
  assert(reply !== null && typeof reply !== "string", `a list, and not ${reply}`);
  return [...reply.items].sort();
}
