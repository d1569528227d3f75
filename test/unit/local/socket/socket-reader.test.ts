import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { readChunks } from "../../../../src/local/socket/socket-reader.ts";
import { socketPathFor } from "../../../support/client/local-server.ts";

async function accepted(t: test.TestContext, receive: (chunk: Buffer, socket: Socket) => void) {
  const path = socketPathFor(t);
  const server = createServer((socket) => readChunks(socket, (chunk) => receive(chunk, socket)));
  await once(server.listen(path), "listening");
  const client = connect(path);
  const [socket] = (await once(server, "connection")) as [Socket];
  t.after(() => {
    client.destroy();
    socket.destroy();
    server.close();
  });
  return { client, socket };
}

test("chunks stay intact while other sockets read, and need no data events", async (t) => {
  const reading = [1, 63, 64, 5_000, 300_000].map(async (bytes) => {
    const sent = Buffer.alloc(bytes, `${bytes}\xff`, "latin1");
    const chunks: Buffer[] = [];
    const { client, socket } = await accepted(t, (chunk) => chunks.push(chunk));
    let events = 0;
    socket.on("data", () => events++);
    client.end(sent);
    await once(socket, "close");
    return { sent, chunks, events };
  });
  for (const { sent, chunks, events } of await Promise.all(reading)) {
    assert(sent.equals(Buffer.concat(chunks)), `${sent.length} bytes`);
    assert.equal(events, 0);
  }
});

test("a paused socket reads nothing, and reads everything after it resumes", async (t) => {
  let bytes = 0;
  let whilePaused = 0;
  const { client, socket } = await accepted(t, async (chunk, from) => {
    bytes += chunk.length;
    if (from.isPaused()) whilePaused += 1;
    // A connection resumes for its turn, and may pause again at once.
    from.pause().resume().pause();
    await turn();
    await turn();
    from.resume();
  });
  client.end(Buffer.alloc(1_000_000));
  await once(socket, "close");
  assert.deepEqual([bytes, whilePaused], [1_000_000, 0]);
});
