import "../client/supported-node.ts";
import { fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { unavailable } from "../client/errors.ts";
import { testSidecars } from "../client/test-sidecars.ts";

const yarnLoaders = /--[\w-]+ (?:"[^"]*|\S*)\.pnp\.(?:cjs|loader\.mjs)"?/g;

export interface TestSidecar {
  /** The path of the socket for sessioncast's client and stores. */
  readonly socket: string;
  /** The path of the socket for Redis clients. */
  readonly redisSocket: string;
  /** Stops the sidecar and discards its sessions. It is bound: `afterAll(sidecar.stop)` works. */
  readonly stop: () => Promise<void>;
}

/** The context of a test in `node:test` or Vitest. */
export type TestContext =
  | { after(hook: () => Promise<void>): unknown }
  | { onTestFinished(hook: () => Promise<void>): unknown };

/**
 * Starts an isolated sidecar, and resolves when it is ready. Stores and clients use it unless they
 * have a `socket` option, also those that exist already. It stops when the given test ends, `stop`
 * is called, or this process exits.
 */
export async function startTestSidecar(test?: TestContext): Promise<TestSidecar> {
  const directory = mkdtempSync(join(tmpdir(), "sessioncast-test-"));
  const [socket, redisSocket] = [join(directory, "app.sock"), join(directory, "redis.sock")];
  const others = Object.entries(process.env).filter(
    ([name]) => !/^(?:SESSIONCAST_|NODE_OPT)/.test(name),
  );
  const env = {
    ...Object.fromEntries(others),
    // Under Yarn's Plug'n'Play, the sidecar finds its own files only through Yarn's loaders.
    NODE_OPTIONS: process.env.NODE_OPTIONS?.match(yarnLoaders)?.join(" "),
    SESSIONCAST_SOCKET: socket,
    SESSIONCAST_LOCAL_REDIS_SOCKET: redisSocket,
    SESSIONCAST_LOG_LEVEL: "error",
  };
  const program = join(__dirname, "../../programs/esm/test-sidecar.js");
  const child = fork(program, { env, execArgv: [], stdio: ["ignore", "ignore", "inherit", "ipc"] });
  const ended = once(child, "exit").finally(() =>
    rmSync(directory, { recursive: true, force: true }),
  );
  const isReady = await Promise.race([once(child, "message"), ended.then(() => false)]);
  if (!isReady) throw unavailable("the test sidecar failed to start: see its output on stderr");
  testSidecars().running.set(socket, process.env.SESSIONCAST_SOCKET);
  pointClientsTo(socket);
  child.unref();
  // Bun's channel lacks this method.
  child.channel?.unref?.();
  const stop = async () => {
    withdraw(socket);
    child.ref();
    child.kill("SIGKILL");
    await ended;
  };
  if (test !== undefined && "onTestFinished" in test) test.onTestFinished(stop);
  else test?.after(stop);
  return { socket, redisSocket, stop };
}

/** Unregisters a sidecar. They stop in any order, so a later one inherits the path to restore. */
function withdraw(socket: string): void {
  const { running } = testSidecars();
  const before = running.get(socket);
  if (!running.delete(socket)) return;
  for (const [later, replaced] of running) if (replaced === socket) running.set(later, before);
  const present = process.env.SESSIONCAST_SOCKET;
  pointClientsTo(present === socket ? before : present);
}

function pointClientsTo(socket: string | undefined): void {
  if (socket === undefined) delete process.env.SESSIONCAST_SOCKET;
  else process.env.SESSIONCAST_SOCKET = socket;
  for (const listener of testSidecars().listeners) listener();
}
