import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";

/**
 * Returns a TCP port of loopback that is free now. It is below the ports that the system gives to
 * outgoing connections, so none of those takes it while its server restarts.
 */
export async function freeTcpPort(): Promise<number> {
  for (;;) {
    const server = createServer().listen(10_000 + Math.floor(Math.random() * 10_000), "127.0.0.1");
    try {
      await once(server, "listening");
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "EADDRINUSE") continue;
      throw error;
    }
    const { port } = server.address() as AddressInfo;
    await once(server.close(), "close");
    return port;
  }
}
