// Round robin with no stickiness. In production, nginx or your cloud's balancer does this.
import { once } from "node:events";
import { createServer, request as httpRequest } from "node:http";
import { buffer } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";

/** `origins` returns the addresses of the apps that are up. */
export function createBalancer(origins) {
  let turn = 0;
  async function forward(request, response) {
    const { method, url: path, headers } = request;
    const body = await buffer(request);
    const up = origins();
    const first = turn++;
    for (let tried = 0; tried < up.length; tried++) {
      const options = { method, path, headers, agent: false };
      try {
        const sent = httpRequest(up[(first + tried) % up.length], options).end(body);
        const [answer] = await once(sent, "response");
        return pipeline(answer, response.writeHead(answer.statusCode, answer.headers));
      } catch (error) {
        // A POST that has reached a server may have had its effect, so it is not repeated.
        if (method !== "GET" && error.code !== "ECONNREFUSED") break;
      }
    }
    response.writeHead(502).end("No server has answered. Start one in the terminal, and reload.\n");
  }
  return createServer((request, response) => {
    forward(request, response).catch(() => response.destroy());
  });
}
