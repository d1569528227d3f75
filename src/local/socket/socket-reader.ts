import { Buffer } from "node:buffer";
import { readSync } from "node:fs";
import type { Socket } from "node:net";
import { limits } from "../protocol/limits.ts";

/** Where Node keeps the option `onread` of a socket. */
interface SocketInternals {
  readonly _handle?: { readonly fd?: number; useUserBuffer?(buffer: Buffer): void };
  [option: symbol]: unknown;
}

/** All sockets read into this buffer, which has the size of Node's own read buffers. */
const memory = new ArrayBuffer(65_536);
const incoming = Buffer.from(memory);
/** Below this length a loop is faster than a native call. */
const loopCopyBytesMax = 64;

/**
 * Calls `receive` with each chunk that arrives on a newly accepted socket. It may keep the chunk.
 *
 * Node allocates twice for each `data` event, which takes a sixth of a small request's time. Its
 * option `onread` avoids that, but is not available for accepted sockets. So this sets the same
 * internals as the Socket constructor, and falls back to `data` events if they are missing.
 */
export function readChunks(socket: Socket, receive: (chunk: Buffer) => void): void {
  socket.on("data", receive);
  const internals = socket as unknown as SocketInternals;
  const destroy = socket._destroy;
  socket._destroy = (error, done) => {
    // Node closes a socket as soon as a write fails, which would lose the requests in the kernel's buffer.
    if (error) readWaiting(socket, receive);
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

/**
 * Synchronously reads what has arrived since the event loop last polled. The socket is non-blocking,
 * and the kernel's buffer is smaller than the bound.
 */
export function readWaiting(socket: Socket, receive: (chunk: Buffer) => void): void {
  const descriptor = (socket as unknown as SocketInternals)._handle?.fd ?? -1;
  for (let total = 0, bytes = 0; total < limits.smallFrameBytesMax; total += bytes) {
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
  if (bytes >= loopCopyBytesMax) chunk.set(new Uint8Array(memory, 0, bytes));
  else for (let at = 0; at < bytes; at++) chunk[at] = incoming[at] as number;
  return chunk;
}
