import { strict as assert } from "node:assert";
import type { TestContext } from "node:test";
import { eventually } from "../until.ts";
import { KeyFiles } from "./key-files.ts";
import { ProcessCluster, type SidecarProcess } from "./sidecar-process.ts";

/** Real sidecars with little room, in front of a real engine. */
export async function backedSite(t: TestContext, url: string, more: Record<string, string> = {}) {
  const cluster = await ProcessCluster.open();
  t.after(() => cluster.close());
  const keys = new KeyFiles(cluster.directory);
  const running = () => cluster.nodes.filter((node) => node.running);
  const add = (own: Record<string, string> = {}) => {
    const name = `node-${cluster.nodes.length}`;
    const settings = { SESSIONCAST_BACKING_URL: url, SESSIONCAST_SESSIONS_COUNT_MAX: "400" };
    return cluster.add(name, { ...keys.environment(name), ...settings, ...more, ...own });
  };
  const reaches = (node: SidecarProcess) =>
    eventually(
      async () => Boolean((await node.stats()).backing?.isReachable),
      "the engine answers",
    );
  return {
    cluster,
    keys,
    add,
    reaches,
    /** Resolves when the node is ready and reaches the engine. */
    async start(): Promise<SidecarProcess> {
      const node = await add().start();
      await reaches(node);
      return node;
    },
    /** Resolves when nothing waits to be stored. */
    stored: () =>
      eventually(async () => {
        const all = await Promise.all(running().map((node) => node.stats()));
        return all.every(({ backing }) => (backing?.unstored ?? 0) === 0);
      }, "all is stored"),
    killAll: () => Promise.all(running().map((node) => node.kill("SIGKILL"))),
    warns: (node: SidecarProcess, code: string) =>
      eventually(
        async () => (await node.stats()).warningCodes.includes(code),
        `it warns of ${code}`,
      ),
  };
}

/** Repeats a call that has found the backing store away. A slow machine makes reads time out. */
export async function patiently<T>(call: () => Promise<T>): Promise<T> {
  const results: T[] = [];
  await eventually(async () => {
    results.push(await call().catch(passing));
    return true;
  }, "the backing store answers");
  return results[0] as T;
}

function passing(error: Error & { code?: string }): never {
  assert.match(String(error.code), /^SESSIONCAST_(?:UNAVAILABLE|NOT_DONE)$/, error.message);
  throw error;
}
