/** Runs a list of steps as a request handler, and records what the browser and the app observe. */
import { createHash } from "node:crypto";
import { once } from "node:events";
import { get, type IncomingMessage, type RequestListener, type ServerResponse } from "node:http";
import { createRequire } from "node:module";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import type { TestContext } from "node:test";
import { setImmediate } from "node:timers/promises";
import { gunzipSync } from "node:zlib";
import { listen } from "./framework-sites.ts";

const onHeaders = createRequire(import.meta.resolve("express-session"))("on-headers");

/** The steps of one framework. The next step waits only for one that returns a promise. */
export type Steps = Record<string, () => unknown>;
export type Play = (response: ServerResponse, steps: Steps) => Promise<void>;

export interface Script {
  readonly steps: readonly string[];
  readonly method: "GET" | "HEAD";
  readonly hasSession: boolean;
}

/** It is larger than the high-water mark of any version of Node. */
export const large = "x".repeat(100_000);
export const pieces = () => Readable.from([...Array(30).fill("y".repeat(5_000)), large, "z"]);

const listened = new WeakMap<object, string[]>();
const deferring = new WeakSet<object>();

/** Middleware that acts when the headers are written, as those for deadlines and timing do. */
export function headerListener(name: string) {
  return (_request: unknown, response: ServerResponse, next: () => void) => {
    const calls = listened.get(response) ?? [];
    listened.set(response, calls);
    onHeaders(response, () => {
      calls.push(name);
      response.setHeader(`X-${name}`, response.statusCode);
    });
    next();
  };
}

/** Middleware that puts off `writeHead` until the body begins, as @polka/compression does. */
export function deferringHead(_request: unknown, response: ServerResponse, next: () => void) {
  const { writeHead } = response;
  deferring.add(response);
  let head: unknown[] | undefined;
  let isStarted = false;
  response.writeHead = (...given: unknown[]) => {
    head = given;
    return response;
  };
  for (const name of ["write", "end", "flushHeaders"] as const) {
    const method = response[name];
    response[name] = (...given: unknown[]) => {
      if (!isStarted) {
        isStarted = true;
        // Without this call, no store would get its cookie out.
        if (head === undefined) response.writeHead(response.statusCode);
        response.setHeader("X-Deferred", "1");
        Reflect.apply(writeHead, response, head ?? []);
      }
      return Reflect.apply(method, response, given);
    };
  }
  next();
}

async function pageOf(response: IncomingMessage) {
  const { date: _date, "set-cookie": lines = [], ...headers } = response.headers;
  const cookies = lines
    .filter((line) => !line.startsWith("sessioncast.at="))
    .map((line) => line.replace(/=[^;]+/, "=id").replace(/expires=[^;]+/i, "expires"));
  const sent = await buffer(response);
  const body = headers["content-encoding"] === "gzip" ? gunzipSync(sent) : sent;
  const text = body.length < 200 ? String(body) : createHash("sha1").update(body).digest("hex");
  return { status: `${response.statusCode} ${response.statusMessage}`, headers, cookies, text };
}

/** Serves an app whose only handler calls `play`. Returns a function that runs one script on it. */
export async function serveScripts(
  t: TestContext,
  appOf: (play: Play) => RequestListener | Promise<RequestListener>,
) {
  let play: Play;
  const origin = await listen(t, await appOf((...given) => play(...given)));

  async function visit({ steps, method }: Script, cookie: string) {
    const seen: unknown[] = [];
    let handled: Promise<unknown> | undefined;
    const headers = { cookie, "accept-encoding": "gzip" };
    const request = get(origin, { method, headers, agent: false }).on("error", () => {});
    const answered = once(request, "response") as Promise<[IncomingMessage]>;

    async function run(response: ServerResponse, all: Steps): Promise<void> {
      for (const name of steps) {
        let result: unknown;
        try {
          result = all[name]?.();
          if (result instanceof Promise) result = await result;
        } catch (error) {
          seen.push(`${name}: ${Object(error).code}`);
          throw error;
        }
        // The deferred headers of an empty response count as sent whenever the store has answered.
        const headersSent = deferring.has(response) ? undefined : response.headersSent;
        // `compression` adds `flush`, and ends the real response whenever zlib has finished.
        const writableEnded = "flush" in response ? undefined : response.writableEnded;
        seen.push(
          `${name}: sent ${headersSent}, ended ${writableEnded}, full ${result === "full"}`,
          `listeners ${listened.get(response)}`,
        );
      }
    }

    play = (response, own) => {
      const closed = new Promise((resolve) => response.once("close", resolve));
      for (const event of ["finish", "close", "error"]) response.on(event, () => seen.push(event));
      const running = run(response, {
        wait: () => setImmediate(),
        leave: () => request.destroy() && closed,
        throw: () => {
          throw Object.assign(new Error("of the handler"), { code: "THROWN" });
        },
        ...own,
      });
      handled = Promise.allSettled([closed, running]);
      return running;
    };
    const [response] = await answered.catch(() => []);
    // The page is undefined if the response was cut off.
    const page = response && (await pageOf(response).catch(() => undefined));
    await handled;
    return { page, seen, lines: response?.headers["set-cookie"] ?? [] };
  }

  return async (script: Script) => {
    const login = { ...script, steps: ["change", "send"] };
    const lines = script.hasSession ? (await visit(login, "")).lines : [];
    const { page, seen } = await visit(script, lines.map((line) => line.split(";")[0]).join("; "));
    return { page, seen };
  };
}
