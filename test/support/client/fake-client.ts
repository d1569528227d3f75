import type { TestContext } from "node:test";
import { createClient } from "../../../src/client/connect.ts";
import { serveFake } from "./local-server.ts";

/** A client of a sidecar in memory, and a function that lets time pass for both. */
export async function openFakeClient(t: TestContext) {
  const { path, service } = await serveFake(t);
  const client = createClient({ socket: path, timeoutMs: 60_000 });
  t.after(() => client.close());
  t.mock.timers.enable({ apis: ["Date"], now: service.nowMs });
  const pass = (ms: number) => {
    service.nowMs += ms;
    t.mock.timers.tick(ms);
  };
  return { client, service, pass };
}
