/** Passes connections on to a Unix socket, and cuts them all at a chosen piece of a request. */
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import type { TestContext } from "node:test";

export interface Cut {
  /** Whether the connections end at this piece. */
  isAt(piece: Buffer): boolean;
  /** The share of that piece that still reaches the server. */
  readonly share: number;
  /** It runs before the connections end. */
  readonly onCut?: () => void;
}

export class CuttingRelay {
  readonly path: string;
  /** Whether the last planned cut has happened. The relay then passes nothing on. */
  hasCut = false;
  #cut: Cut | undefined;
  readonly #clients = new Set<Socket>();
  readonly #servers = new Set<Socket>();

  private constructor(path: string) {
    this.path = path;
  }

  static async open(t: TestContext, socket: string): Promise<CuttingRelay> {
    const relay = new CuttingRelay(`${socket}.relay`);
    const server = createServer((client) => relay.#pass(client, connect(socket)));
    await once(server.listen(relay.path), "listening");
    t.after(() => server.close());
    return relay;
  }

  /** Waits until the server has run all that has reached it, and plans the next cut. */
  async plan(cut?: Cut): Promise<void> {
    await Promise.all(
      Array.from(this.#servers, (each) => new Promise((done) => each.once("close", done))),
    );
    this.#cut = cut;
    this.hasCut = false;
  }

  #pass(client: Socket, server: Socket): void {
    this.#clients.add(client);
    this.#servers.add(server);
    for (const each of [client, server]) each.on("error", () => {});
    server.on("data", (reply) => client.write(reply));
    server.on("close", () => {
      this.#servers.delete(server);
      client.destroy();
    });
    client.on("close", () => {
      this.#clients.delete(client);
      server.end();
    });
    client.on("data", (piece: Buffer) => {
      if (!this.hasCut && this.#cut?.isAt(piece) !== true) return void server.write(piece);
      if (!this.hasCut) {
        server.write(piece.subarray(0, Math.floor(piece.length * (this.#cut?.share ?? 0))));
        this.#cut?.onCut?.();
      }
      this.hasCut = true;
      for (const each of this.#clients) each.destroy();
    });
  }
}
