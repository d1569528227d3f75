import assert from "node:assert/strict";
import { lstatSync, renameSync, rmSync, unlinkSync, writeFileSync } from "node:fs";
import { createServer, Server } from "node:net";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { serveFake, socketPathFor } from "../../../support/client/local-server.ts";
import { RawClient } from "../../../support/client/raw-client.ts";
import { useLimits } from "../../../support/limits.ts";
import { eventually } from "../../../support/until.ts";

useLimits({ localSocketCheckMs: 5 });

const ping = [2, 11];
const pong = [2, 0, null];

for (const [what, remove] of [
  ["file", (path: string) => unlinkSync(path)],
  ["directory", (path: string) => rmSync(dirname(path), { recursive: true })],
] as const) {
  test(`a socket whose ${what} is removed is recreated, and connections stay open`, async (t) => {
    const path = join(dirname(socketPathFor(t)), "own", "s.sock");
    const events: string[] = [];
    const log = (event: string) => events.push(event);
    const { server } = await serveFake(t, { path, log });
    const before = await RawClient.greet(t, path);
    remove(path);
    await eventually(() => events.includes("socket_made_again"), "it is made again");
    assert.equal(lstatSync(path).mode & 0o777, 0o660);
    const after = await RawClient.greet(t, path);
    assert.deepEqual(await before.ask(ping), pong);
    assert.deepEqual(await after.ask(ping), pong);
    assert.equal(server.clients, 2);
  });
}

test("a file that has replaced the socket is left alone until it is removed", async (t) => {
  const path = socketPathFor(t);
  const { server } = await serveFake(t, { path });
  unlinkSync(path);
  writeFileSync(path, "theirs");
  await eventually(() => server.fault !== undefined, "the fault is noticed");
  assert.equal(server.fault?.code, "E_SOCKET_FILE");
  assert(lstatSync(path).isFile());
  unlinkSync(path);
  await eventually(() => server.fault === undefined, "the socket is there again");
  await RawClient.greet(t, path);
});

test("a socket that is moved back to its path is reused", async (t) => {
  const path = socketPathFor(t);
  const { server } = await serveFake(t, { path });
  const { ino } = lstatSync(path);
  renameSync(path, `${path}.moved`);
  writeFileSync(path, "theirs");
  await eventually(() => server.fault !== undefined, "the fault is noticed");
  renameSync(`${path}.moved`, path);
  await eventually(() => server.fault === undefined, "the fault is over");
  assert.equal(lstatSync(path).ino, ino);
});

test("a closed server leaves no socket behind, whatever was removed before", async (t) => {
  const path = socketPathFor(t);
  const { server } = await serveFake(t, { path });
  unlinkSync(path);
  await server.close();
  assert.equal(lstatSync(path, { throwIfNoEntry: false }), undefined);
});

test("a server that cannot accept does not spin, and recovers", async (t) => {
  const path = socketPathFor(t);
  const prototype: Server = Object.getPrototypeOf(createServer());
  const listen = t.mock.method(prototype, "listen");
  const events: string[] = [];
  await serveFake(t, { path, log: (event) => events.push(event) });
  const [call] = listen.mock.calls;
  assert(call?.this instanceof Server);
  call.this.emit("error", Object.assign(new Error("accept"), { code: "ENFILE" }));
  assert.equal(call.this.listening, false);
  await eventually(() => events.includes("socket_made_again"), "it listens again");
  assert.deepEqual(events, ["accept_failed", "socket_made_again"]);
  await RawClient.greet(t, path);
});
