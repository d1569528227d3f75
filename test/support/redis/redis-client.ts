import { EventEmitter, once } from "node:events";
import { connect, type Socket } from "node:net";
import { encodeCommand, type RedisReply, ReplyReader } from "./redis-replies.ts";

/** Sends commands and returns the replies as they come. */
export class RedisClient {
  readonly #socket: Socket;
  readonly #replies = new ReplyReader();
  readonly #progress = new EventEmitter();

  private constructor(socket: Socket) {
    this.#socket = socket;
    socket.on("data", (chunk: Buffer) => this.#replies.feed(chunk));
    socket.on("error", () => {});
    for (const event of ["data", "close"]) socket.on(event, () => this.#progress.emit("change"));
  }

  /** Connects to a Unix socket, or to a port of loopback. */
  static async connect(to: string | number, host = "127.0.0.1"): Promise<RedisClient> {
    const socket = typeof to === "string" ? connect(to) : connect(to, host);
    await once(socket, "connect");
    return new RedisClient(socket);
  }

  close(): void {
    this.#socket.destroy();
  }

  /** Resolves when the server has ended the connection. */
  async ended(): Promise<void> {
    if (!this.#socket.destroyed) await new Promise((done) => this.#socket.once("close", done));
  }

  write(bytes: Buffer | string): void {
    this.#socket.write(bytes);
  }

  async ask(...command: readonly string[]): Promise<RedisReply> {
    this.write(encodeCommand(command));
    return await this.next();
  }

  /** The next reply, or what comes unasked. */
  async next(): Promise<RedisReply> {
    for (;;) {
      const reply = this.#replies.next();
      if (reply !== undefined) return reply;
      if (this.#socket.destroyed) throw new Error("the connection ended before the reply");
      await once(this.#progress, "change");
    }
  }
}
