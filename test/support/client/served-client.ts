import type { TestContext } from "node:test";
import { type ClientOptions, connect } from "../../../src/client/connect.ts";
import { startServer } from "../../../src/local/native/server.ts";
import { originOf } from "../../../src/local/redis/sessions/record-origins.ts";
import { LoneReplica } from "../replica/lone-replica.ts";
import { loneService } from "../replica/lone-service.ts";
import { socketPathFor } from "./local-server.ts";

/** A client of a real server over a real replica. */
export async function served(t: TestContext, options: Partial<ClientOptions> = {}) {
  const lone = new LoneReplica({ originOf });
  lone.settle();
  const path = socketPathFor(t);
  const server = await startServer({ path, service: loneService(lone) });
  const client = await connect({ socket: path, timeoutMs: 60_000, ...options });
  t.after(async () => {
    await client.close();
    await server.close();
  });
  return { client, lone, path, server };
}
