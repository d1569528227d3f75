import { Buffer } from "node:buffer";
import { readSync } from "node:fs";
import type { Socket } from "node:net";
import { limits } from "../protocol/limits.ts";

/** Where Node keeps the option `onread` of a socket. */
interface SocketInternals {
  readonly _handle?: { readonly fd?: number; useUserBuffer?(buffer: Buffer): void };
  [option: symbol]: unknown;
}

/** All sockets read into this memory, which is as large as what Node takes for each read. */
const memory = new ArrayBuffer(65_536);
const incoming = Buffer.from(memory);
/** Below this length a loop is faster than a native call. */
const loopedMax = 64;

/**
 * Calls `receive` with each chunk that arrives on a socket which was just accepted. The chunk is
 * the receiver's to keep.
 *
 * For each `data` event Node allocates memory twice, which takes a sixth of a small request's time.
 * Its option `onread` avoids that, but a server cannot pass it to the sockets that it accepts. So
 * it is set here as the constructor of a socket does. A version of Node that keeps it elsewhere
 * sends `data` events.
 */
export function readChunks(socket: Socket, receive: (chunk: Buffer) => void): void {
  socket.on("data", receive);
  const internals = socket as unknown as SocketInternals;
  const destroy = socket._destroy;
  socket._destroy = (error, done) => {
    if (error) readRest(internals._handle?.fd ?? -1, receive);
    destroy.call(socket, error, done);
  };
  const symbols = Object.getOwnPropertySymbols(socket);
  const buffer = symbols.find(({ description }) => description === "kBuffer");
  const callback = symbols.find(({ description }) => description === "kBufferCb");
  if (buffer === undefined || callback === undefined) return;
  if (internals._handle?.useUserBuffer === undefined) return;
  internals[buffer] = incoming;
  internals[callback] = (bytes: number) => receive(copyIncoming(bytes));
  internals._handle.useUserBuffer(incoming);
}

/** Reads what has arrived since the event loop last looked. */
export function readWaiting(socket: Socket, receive: (chunk: Buffer) => void): void {
  readRest((socket as unknown as SocketInternals)._handle?.fd ?? -1, receive);
}

/**
 * Node closes a socket as soon as a write fails, and the requests that the kernel still holds would
 * be lost. The socket does not block, and the kernel holds less than the bound.
 */
function readRest(descriptor: number, receive: (chunk: Buffer) => void): void {
  for (let total = 0, bytes = 0; total < limits.localFrameBytesMax; total += bytes) {
    try {
      bytes = readSync(descriptor, incoming);
    } catch {
      return;
    }
    if (bytes === 0) return;
    receive(copyIncoming(bytes));
  }
}

function copyIncoming(bytes: number): Buffer {
  const chunk = Buffer.allocUnsafe(bytes);
  if (bytes >= loopedMax) chunk.set(new Uint8Array(memory, 0, bytes));
  else for (let at = 0; at < bytes; at++) chunk[at] = incoming[at] as number;
  return chunk;
}
