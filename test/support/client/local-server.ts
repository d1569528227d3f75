import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import {
  type LocalServer,
  type ServerOptions,
  startServer,
} from "../../../src/local/native/server.ts";
import { type ScriptedService, scriptedService } from "./scripted-service.ts";

export interface ServedFake {
  readonly server: LocalServer;
  readonly service: ScriptedService;
  readonly path: string;
}

/** A path for a socket in a directory of its own, which is gone after the test. */
export function socketPathFor(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), "sessioncast-test-"));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  return join(directory, "s.sock");
}

/** A server over a scripted service, closed after the test. */
export async function serveFake(
  t: TestContext,
  {
    service = scriptedService(),
    ...options
  }: Partial<ServerOptions & { service: ScriptedService }> = {},
): Promise<ServedFake> {
  const path = options.path ?? socketPathFor(t);
  const server = await startServer({ service, ...options, path });
  t.after(() => server.close());
  return { server, service, path };
}
