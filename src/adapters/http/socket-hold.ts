import { settle } from "../engine/callback.ts";
import type { HttpResponse, Outlet } from "./http-response.ts";

const holds = new WeakMap<Outlet, SocketHold>();

/**
 * Keeps what a response writes in its socket until the returned function is called. The app sees
 * what it would with a slow client. `response.cork()` does not do this: `end` undoes it, and it
 * can lose the `drain` event (nodejs/node#60432).
 *
 * `isComplete` says whether the app has ended the response.
 */
export function holdSocket(response: HttpResponse, isComplete: () => boolean): () => void {
  let hold: SocketHold | undefined;
  const begin = (socket: Outlet) => {
    if (typeof socket.cork !== "function") return;
    hold = holds.get(socket) ?? new SocketHold(socket);
    holds.set(socket, hold);
    hold.begin({ response, isComplete, sinceMs: performance.now() });
  };
  const socket = outletOf(response);
  // The response to a pipelined request gets its socket when those before it have finished.
  if (socket) begin(socket);
  else response.once("socket", begin);
  return () => {
    if (!socket) response.off("socket", begin);
    hold?.release();
  };
}

/** Whether all output goes through the socket. That of Bun, HTTP/2 and simulated requests does not. */
export function canHoldSocket({ socket, stream }: HttpResponse): boolean {
  return (
    !process.versions.bun && !stream?.cork && (socket === null || "bytesWritten" in Object(socket))
  );
}

/** Keeps the output of `send` back until `writes` has settled. If it can, it calls `send` at once. */
export function sendAfter(
  response: HttpResponse,
  writes: Promise<unknown>,
  send: () => void,
): void {
  if (canHoldSocket(response)) {
    settle(
      writes,
      holdSocket(response, () => true),
    );
    send();
  } else settle(writes, () => send());
}

/** Call this from `writeHead`. It holds the output until `write` is done, and withholds all but an error page if that fails. */
export function holdFor(response: HttpResponse, write: Promise<unknown> | undefined): void {
  if (write === undefined) return;
  const release = holdSocket(response, () => response.writableEnded);
  settle(write, (error) => {
    if (error && response.statusCode < 400) abortResponse(response);
    release();
  });
}

/** Closes the connection without sending what is held. */
export function abortResponse(response: HttpResponse): void {
  const socket = outletOf(response);
  const abort = (each: Outlet) => (holds.get(each) ?? each).destroy();
  if (socket) abort(socket);
  else response.once("socket", abort);
  response.destroy();
}

function outletOf({ stream, socket }: HttpResponse): Outlet | null | undefined {
  return typeof stream?.cork === "function" ? stream : socket;
}

interface Holder {
  readonly response: HttpResponse;
  readonly isComplete: () => boolean;
  readonly sinceMs: number;
}

class SocketHold {
  readonly destroy: Outlet["destroy"];
  readonly #socket: Outlet;
  #count = 0;
  #holder: Holder | undefined;
  #closings: (() => unknown)[] = [];

  constructor(socket: Outlet) {
    const { uncork, end } = socket;
    this.#socket = socket;
    this.destroy = socket.destroy.bind(socket);
    socket.uncork = () => {
      if (this.#count === 0) uncork.call(socket);
    };
    // Express closes the connection if a handler throws after its answer, which must still arrive.
    socket.destroy = (...given) =>
      given[0] ? this.destroy(...given) : this.#closeAfterHold(this.#destroyer());
    // The end waits too, so that what is held goes out first.
    socket.end = (...given) => this.#closeAfterHold(() => end.apply(socket, given));
  }

  begin(holder: Holder): void {
    this.#holder = holder;
    this.#count += 1;
    this.#socket.cork();
  }

  release(): void {
    this.#count -= 1;
    if (this.#count > 0) return;
    this.#holder = undefined;
    for (let corks = this.#socket.writableCorked; corks > 0; corks--) this.#socket.uncork();
    for (const close of this.#closings.splice(0)) close();
  }

  /**
   * Delays the closing of a complete response by as long as it was held, unless it finishes first.
   * A server that shuts down assumes that it was sent, and would cut it off.
   */
  #destroyer(): () => unknown {
    const [holder, destroy] = [this.#holder, () => this.destroy()];
    if (!holder?.isComplete()) return destroy;
    const lostMs = performance.now() - holder.sinceMs;
    return () => {
      holder.response.once("finish", destroy);
      setTimeout(destroy, lostMs).unref();
    };
  }

  #closeAfterHold(close: () => unknown): unknown {
    if (this.#count === 0) return close();
    // A response that was cut off must not be completed afterwards.
    if (!this.#holder?.isComplete()) this.#socket.write = () => false;
    this.#closings.push(close);
    return this.#socket;
  }
}
