import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { encodeCommand, ReplyReader } from "../../support/redis/redis-replies.ts";

export interface Load {
  /** The commands to send, round and round. */
  readonly commands: readonly Buffer[];
  readonly connections: number;
  readonly inFlightEach: number;
  readonly durationMs: number;
}

/** When a client asks with WAIT whether the other servers have its writes. */
export type Wait = "never" | "always" | "at the end";

export interface Timing {
  readonly perSecond: number;
  /** How long each write to a socket has waited for all its replies. */
  readonly latenciesMs: readonly number[];
}

/** Clients of Redis that do next to nothing themselves, so that the figures are the server's. */
export class RedisLoad {
  readonly #sockets: readonly Socket[];
  readonly #wait: Buffer;
  #next = 0;

  private constructor(sockets: readonly Socket[], replicas: number) {
    this.#sockets = sockets;
    this.#wait = encodeCommand(["WAIT", String(replicas), "0"]);
  }

  /** The connections go to the paths in turn. */
  static async open(paths: readonly string[], count: number, replicas: number): Promise<RedisLoad> {
    const sockets = Array.from({ length: count }, (_, index) =>
      connect(paths[index % paths.length] as string),
    );
    await Promise.all(sockets.map((socket) => once(socket, "connect")));
    return new RedisLoad(sockets, replicas);
  }

  async run(load: Load, wait: Wait): Promise<Timing> {
    const latenciesMs: number[] = [];
    const beganMs = performance.now();
    const sockets = this.#sockets.slice(0, load.connections);
    await Promise.all(
      sockets.map(async (socket) => {
        while (performance.now() < beganMs + load.durationMs) {
          const batch = Array.from(
            { length: load.inFlightEach },
            () => load.commands[this.#next++ % load.commands.length] as Buffer,
          );
          if (wait === "always") batch.push(this.#wait);
          latenciesMs.push(await exchange(socket, batch));
        }
        if (wait === "at the end") await exchange(socket, [this.#wait]);
      }),
    );
    const seconds = (performance.now() - beganMs) / 1_000;
    return { perSecond: (latenciesMs.length * load.inFlightEach) / seconds, latenciesMs };
  }

  close(): void {
    for (const socket of this.#sockets) socket.destroy();
  }
}

/** Sends the commands in one write, and returns the time until the last reply. */
function exchange(socket: Socket, commands: readonly Buffer[]): Promise<number> {
  const octets = Buffer.concat(commands);
  const replies = new ReplyReader();
  let open = commands.length;
  return new Promise((resolve, reject) => {
    const onClose = () => reject(new Error("the server has closed a connection"));
    const onData = (chunk: Buffer) => {
      replies.feed(chunk);
      for (let reply = replies.next(); reply !== undefined; reply = replies.next()) {
        if (typeof reply === "string" && reply.startsWith("-")) reject(new Error(reply));
        open -= 1;
      }
      if (open > 0) return;
      socket.off("data", onData).off("close", onClose);
      resolve(performance.now() - sentMs);
    };
    socket.on("data", onData).on("close", onClose);
    const sentMs = performance.now();
    socket.write(octets);
  });
}
