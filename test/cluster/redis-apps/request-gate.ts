import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";

/** Makes a request slow. The app connects to this port, and goes on when the connection ends. */
export class RequestGate {
  readonly #server = createServer((socket) => socket.unref().on("error", () => {})).unref();

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  async open(): Promise<void> {
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
  }

  /** Resolves when the request waits. The returned function releases it and awaits its response. */
  async hold<T>(send: () => Promise<T>): Promise<() => Promise<T>> {
    const arrival = once(this.#server, "connection") as Promise<[Socket]>;
    const response = send();
    const miss = response.then((page) => Promise.reject(new Error(`not held: ${page}`)));
    const [socket] = await Promise.race([arrival, miss]);
    return () => {
      socket.end();
      return response;
    };
  }

  /** Lets the requests pass that arrive until `run` has ended. */
  async whileOpen(run: () => Promise<void>): Promise<void> {
    const pass = (socket: Socket) => void socket.end();
    this.#server.on("connection", pass);
    await run().finally(() => this.#server.off("connection", pass));
  }

  close(): void {
    this.#server.close();
  }
}

export async function waitAtGate(port: number): Promise<void> {
  await once(connect(port, "127.0.0.1").resume(), "end");
}
