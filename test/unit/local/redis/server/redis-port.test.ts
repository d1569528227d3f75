/** The TCP port for clients of Redis, and its password. */
import { strict as assert } from "node:assert";
import { existsSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { type TestContext, test } from "node:test";
import type { RedisPortOptions } from "../../../../../src/local/redis/server/redis-server.ts";
import { socketPathFor } from "../../../../support/client/local-server.ts";
import { limits } from "../../../../support/limits.ts";
import { freeTcpPort } from "../../../../support/processes/free-port.ts";
import { RedisClient } from "../../../../support/redis/redis-client.ts";
import { encodeCommand } from "../../../../support/redis/redis-replies.ts";
import { serveRedis } from "../../../../support/redis/served-redis.ts";
import { eventually } from "../../../../support/until.ts";

const password = "grün wie die Wiese";
const sent = Buffer.from(password).toString("latin1");
const noAuth = "-NOAUTH Authentication required.";

async function servePort(
  t: TestContext,
  bounds: Partial<RedisPortOptions> = {},
  more: Parameters<typeof serveRedis>[1] = {},
) {
  const port = await freeTcpPort();
  const logged: string[] = [];
  const { server } = await serveRedis(t, {
    port: { host: "localhost", port, password, unauthenticatedMsMax: 600_000, ...bounds },
    log: (event) => logged.push(event),
    ...more,
  });
  const connect = async (to: string | number = port, host?: string) => {
    const client = await RedisClient.connect(to, host);
    t.after(() => client.close());
    return client;
  };
  return { server, port, logged, connect, refusals: server.counters.refusals };
}

test("the port runs no command before the password, nor after RESET", async (t) => {
  const client = await (await servePort(t, {}, { path: "" })).connect();
  assert.equal(await client.ask("SET", "a", "1"), noAuth);
  assert.equal(await client.ask("NOSUCH"), noAuth);
  assert.match(String(await client.ask("HELLO", "3")), /^-NOAUTH HELLO must be called/);
  for (const wrong of [[""], [sent.slice(0, -1)], [`${sent}\n`], ["ada", sent]]) {
    assert.match(String(await client.ask("AUTH", ...wrong)), /^-WRONGPASS/);
  }
  assert.match(String(await client.ask("HELLO", "3", "AUTH", "default", "x")), /^-WRONGPASS/);
  assert.equal(await client.ask("GET", "a"), noAuth);
  for (const login of [
    ["AUTH", sent],
    ["AUTH", "default", sent],
    ["HELLO", "2", "AUTH", "default", sent, "SETNAME", "shop"],
  ]) {
    assert.doesNotMatch(JSON.stringify(await client.ask(...login)), /^"-/);
    assert.equal(await client.ask("EXISTS", "a"), ":0");
    assert.equal(await client.ask("RESET"), "+RESET");
    assert.equal(await client.ask("EXISTS", "a"), noAuth);
  }
});

test("a large command may follow the password in the same write", async (t) => {
  const client = await (await servePort(t)).connect();
  const value = "v".repeat(200_000);
  client.write(Buffer.concat([encodeCommand(["AUTH", sent]), encodeCommand(["SET", "a", value])]));
  assert.deepEqual([await client.next(), await client.next()], ["+OK", "+OK"]);
  assert.equal(await client.ask("GET", "a"), value);
});

test("the port and the socket share keys and channels, and the socket needs no password", async (t) => {
  const { server, connect } = await servePort(t);
  const [onPort, onSocket] = [await connect(), await connect(server.path)];
  await onPort.ask("AUTH", sent);
  await onSocket.ask("SET", "a", "1");
  await onSocket.ask("SUBSCRIBE", "news");
  assert.equal(await onPort.ask("GET", "a"), "1");
  assert.equal(await onPort.ask("PUBLISH", "news", "hi"), ":1");
  assert.deepEqual(await onSocket.next(), { type: "*", items: ["message", "news", "hi"] });
  assert.equal(server.clients, 2);
});

test("before authentication, large input or HTTP closes the connection, and is not logged", async (t) => {
  const { connect, refusals, logged, server } = await servePort(t);
  const bytes = limits.redisUnauthenticatedBytesMax + 1;
  const commands = `\r\nAUTH "${sent}"\r\nSET a 1\r\n`;
  for (const [input, reason] of [
    [`*2\r\n$4\r\nAUTH\r\n$1000000\r\n${"x".repeat(bytes)}`, "unauthenticatedTooLong"],
    [`AUTH ${"x".repeat(bytes)}\r\n`, "unauthenticatedTooLong"],
    ["\n".repeat(bytes), "unauthenticatedTooLong"],
    ["AUTH guess\r\n".repeat(limits.redisUnauthenticatedCommandsMax + 1), "unauthenticatedTooLong"],
    [`POST / HTTP/1.1\r\nHost: localhost\r\n${commands}`, "http"],
    [`GET /a HTTP/1.0\r\n${commands}`, "http"],
    ["*x\r\n", "protocolError"],
  ] as const) {
    const before = refusals[reason];
    const client = await connect();
    client.write(Buffer.from(input, "latin1"));
    await client.ended();
    assert.equal(refusals[reason], before + 1, input.slice(0, 20));
  }
  assert.equal(await (await connect(server.path)).ask("EXISTS", "a"), ":0");
  assert.deepEqual(logged, []);
  await eventually(async () => server.unauthenticated === 0, "their places are free");
});

test("a connection that gives no password in time is closed", async (t) => {
  const { connect, refusals } = await servePort(t, { unauthenticatedMsMax: 20 });
  await (await connect()).ended();
  assert.equal(refusals.passwordLate, 1);
});

test("unauthenticated connections neither crowd out apps nor delay a shutdown", async (t) => {
  const { connect, refusals, server } = await servePort(
    t,
    { unauthenticatedMax: 3 },
    { clientsMax: 2 },
  );
  const strangers: RedisClient[] = [];
  const crowd = async () => {
    for (let count = 0; count < 5; count++) {
      strangers.push(await connect());
      assert.equal(await strangers.at(-1)?.ask("PING"), noAuth);
    }
  };
  await crowd();
  await strangers[1]?.ended();
  assert.deepEqual([server.unauthenticated, refusals.unauthenticatedTooMany], [3, 2]);
  assert.equal(server.connections.hasApps, false);
  const app = await connect();
  assert.equal(await app.ask("AUTH", sent), "+OK");
  await crowd();
  assert.equal(await app.ask("PING"), "+PONG");
  assert.equal(await (await connect(server.path)).ask("PING"), "+PONG");
  assert.equal(await strangers.at(-1)?.ask("AUTH", sent), "-ERR max number of clients reached");
  await server.close();
  await strangers.at(-1)?.ended();
});

test("localhost binds both addresses, and a port in use fails the start", async (t) => {
  const { connect, port } = await servePort(t);
  const addresses = Object.values(networkInterfaces()).flat();
  if (addresses.some((one) => one?.address === "::1")) {
    assert.equal(await (await connect(port, "::1")).ask("PING"), noAuth);
  }
  const path = socketPathFor(t);
  await assert.rejects(servePort(t, { port }, { path }), /EADDRINUSE.*local\.redisPort/s);
  assert.equal(existsSync(path), false);
});
