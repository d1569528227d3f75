import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import type { TestContext } from "node:test";
import { FrameSplitter } from "../../../src/local/protocol/framing.ts";
import { nameOf, type Verb } from "../../../src/local/protocol/messages.ts";
import { MsgpackReader } from "../../../src/local/protocol/msgpack-reader.ts";
import { decodeRequest } from "../../../src/local/protocol/request-decoder.ts";
import { limits } from "../limits.ts";
import { socketPathFor } from "./local-server.ts";

/**
 * A socket that passes everything on to the sidecar at `target`. `requests` has the verb of each request,
 * followed by " and wait" if its reply waits for peers.
 */
export async function tapSocket(t: TestContext, target: string) {
  const [path, requests, sockets] = [socketPathFor(t), [] as string[], [] as Socket[]];
  const server = createServer((socket) => {
    const [splitter, reader] = [new FrameSplitter(limits.localFrameBytesMax), new MsgpackReader()];
    socket.on("data", (chunk: Buffer) => {
      splitter.feed(chunk);
      while (splitter.next()) {
        reader.reset(splitter.buffer, splitter.start, splitter.end);
        const request = decodeRequest(reader);
        const waits = "ack" in request && request.ack !== undefined;
        // The decoder gives the stores' verbs as those that they extend.
        reader.reset(splitter.buffer, splitter.start, splitter.end);
        const [, , verb] = [reader.arrayHeader(), reader.number(), reader.number()];
        requests.push(nameOf(verb as Verb) + (waits ? " and wait" : ""));
      }
    });
    const sidecar = connect(target);
    socket.pipe(sidecar).pipe(socket);
    for (const each of [socket, sidecar]) sockets.push(each.on("error", () => {}));
  }).listen(path);
  t.after(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await once(server, "listening");
  return { path, requests };
}
