/**
 * An app that asks a sidecar for much: `node crowd-load.js KIND SOCKET`. It tells when it is at
 * work, and goes on until it is killed.
 */
import { once } from "node:events";
import { connect as connectSocket } from "node:net";
import { type Client, connect } from "../../../src/client/connect.ts";
import { Verb } from "../../../src/local/protocol/messages.ts";
import { frameOf, helloFrame } from "../../support/client/raw-client.ts";

export type CrowdKind = "large patches" | "lists" | "nothing is read" | "watches are not read";

const [, , kind = "", socket = ""] = process.argv;

async function forever(job: (round: number) => Promise<unknown>): Promise<never> {
  for (let round = 0; ; round++) await job(round);
}

/** One client, with 64 requests in flight that change 256 attributes each. */
async function patchMuch(client: Client): Promise<void> {
  await client.create("many", {});
  const set = (round: number) =>
    Object.fromEntries(Array.from({ length: 256 }, (_, index) => [`a${index}`, round]));
  for (let one = 0; one < 64; one++) {
    void forever((round) => client.patch("many", { set: set(round) }));
  }
}

async function listMuch(): Promise<void> {
  for (let one = 0; one < 16; one++) {
    const client = await connect({ socket, timeoutMs: 60_000 });
    for (let each = 0; each < 4; each++) void forever(() => client.list({ limit: 1_000 }));
  }
}

/** A hundred connections that ask for 15 MB each, again and again, and read nothing. */
async function readNothing(client: Client): Promise<void> {
  await client.create("large", { text: "x".repeat(1_000_000) });
  const gets = Array.from({ length: 15 }, (_, index) => frameOf([index + 2, Verb.get, "large"]));
  for (let one = 0; one < 100; one++) {
    void forever(async () => {
      const greedy = connectSocket(socket);
      greedy.on("error", () => {});
      greedy.write(helloFrame);
      await once(greedy, "data");
      greedy.pause();
      greedy.write(Buffer.concat(gets));
      await once(greedy, "close");
    });
  }
}

/** A hundred connections with 16 watches each, which are told of all that another client writes. */
async function watchMuch(client: Client): Promise<void> {
  const watches = Array.from({ length: 16 }, (_, index) => frameOf([index + 2, Verb.watch, ""]));
  for (let one = 0; one < 100; one++) {
    const greedy = connectSocket(socket);
    greedy.on("error", () => {});
    greedy.write(Buffer.concat([helloFrame, ...watches]));
    await once(greedy, "data");
    greedy.pause();
  }
  for (let one = 0; one < 64; one++) {
    void forever((round) => client.set(`w-${one}-${round % 1_000}`, { round }));
  }
}

const client = await connect({ socket, timeoutMs: 60_000 });
const kinds: Record<CrowdKind, () => Promise<void>> = {
  "large patches": () => patchMuch(client),
  lists: listMuch,
  "nothing is read": () => readNothing(client),
  "watches are not read": () => watchMuch(client),
};
await kinds[kind as CrowdKind]();
process.send?.("at work");
