import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { serveFake } from "./local-server.ts";
import { RawClient } from "./raw-client.ts";
import { scriptedService } from "./scripted-service.ts";

/**
 * Has the conversation that a page shows, `>` from the client and `<` from the sidecar, with a
 * server. The answer to hello is not shown.
 */
export async function haveConversation(t: TestContext, page: string): Promise<void> {
  const service = scriptedService(1_800_000_000_000, { boot: "00000000aaaa0000ee6b2800" });
  service.reloadKeys = () => ({ uses: "1a2b3c4d", opens: ["5e6f7a8b"] });
  const { path } = await serveFake(t, { service });
  const client = await RawClient.connect(t, path);
  const received: string[] = [];
  client.socket.on("data", (chunk: Buffer) => received.push(chunk.toString("hex")));
  const lines = [...page.matchAll(/^ {4}([<>]) ([0-9a-f]+)$/gm)];
  const sent = lines.filter(([, side]) => side === ">").map(([, , hex]) => String(hex));
  const expected = lines.filter(([, side]) => side === "<").map(([, , hex]) => String(hex));
  for (const hex of sent) {
    client.send(Buffer.from(hex, "hex"));
    await client.reply();
  }
  // Besides the replies there may be events.
  for (let shown = sent.length - 1; shown < expected.length; shown++) await client.reply();
  assert.ok(expected.length > 1);
  assert.ok(received.join("").endsWith(expected.join("")), received.join("\n"));
}
