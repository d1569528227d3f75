/** What the operator is told of commands of Redis that were refused. */
import { strict as assert } from "node:assert";
import { type TestContext, test } from "node:test";
import { RefusalWarnings } from "../../../../src/daemon/health/refusal-warnings.ts";
import { Warnings } from "../../../../src/daemon/health/warnings.ts";
import { createLog } from "../../../../src/daemon/log/log.ts";
import { limits } from "../../../support/limits.ts";
import { freeTcpPort } from "../../../support/processes/free-port.ts";
import { RedisClient } from "../../../support/redis/redis-client.ts";
import { serveRedis } from "../../../support/redis/served-redis.ts";

async function watched(t: TestContext) {
  const port = { host: "127.0.0.1", port: await freeTcpPort(), password: "the right password" };
  const { server } = await serveRedis(t, { port });
  const lines: string[] = [];
  const log = createLog({ level: "warn", write: (line) => lines.push(line), now: () => 0 });
  const warnings = new Warnings(log);
  const refusals = new RefusalWarnings();
  warnings.watch((nowMs) => refusals.look(server.refused.all, nowMs));
  const send = async (commands: readonly string[], to: string | number = server.path) => {
    const client = await RedisClient.connect(to);
    for (const command of commands) await client.ask(...command.split(" "));
    client.close();
  };
  const look = (nowMs = 0) => warnings.look(nowMs).map(({ text }) => text);
  return { send, look, lines, port: port.port };
}

test("a wrong number of arguments raises no warning, since Redis refuses that too", async (t) => {
  const { send, look } = await watched(t);
  await send(["DEL", "MGET", "SADD index", "HSET user name ada role", "MULTI", "EXEC now"]);
  assert.deepEqual(look(), []);
});

test("the warning lists only refused commands, with their counts and a remedy", async (t) => {
  const { send, look, port } = await watched(t);
  await send([
    "rpop secret secret",
    "RPOP secret 1",
    "secret",
    "JSON.secret",
    "CLIENT TRACKING on",
  ]);
  await send(["MULTI", "SET secret secret secret", "EXEC", "MULTI", "XADD secret * a b", "EXEC"]);
  await send(["HELLO 3 AUTH default secret", "AUTH secret", "LPOP secret"], port);
  const texts = look();
  assert.deepEqual(
    texts.map((text) => text.split("They are ")[1]),
    [
      "XADD (1), JSON.* (1), other commands (1), RPOP (2)",
      "CLIENT TRACKING (1)",
      "SET (1)",
      "commands before AUTH (1), AUTH (2)",
    ],
  );
  assert.match(texts[0] ?? "", /keep that part of the app.* on Redis/);
  assert.match(texts[1] ?? "", /turn it off in the client .*DisableCache/);
  assert.doesNotMatch(texts.join(), /secret/i);
});

test("client probes, and errors that Redis also returns, raise no warning", async (t) => {
  const { send, look, port } = await watched(t);
  await send([
    ...["HELLO 4", "AUTH x", "CLIENT MAINT_NOTIFICATIONS ON", "CLIENT CAPA redirect", "READONLY"],
    ...["CLUSTER NODES", "SENTINEL MASTERS", "COMMAND INFO get", "MODULE LIST", "SLOWLOG GET"],
    "COMMANDLOG LEN slow",
    ...["OBJECT FREQ a", "MONITOR", "PUBSUB CHANNELS", "RANDOMKEY", "CONFIG HELP", "SYNC"],
    ...["REPLCONF rdb-only 1", "DEBUG OBJECT a", "FUNCTION LIST", "XINFO STREAM a"],
    ...["SET a x", "INCR a", "HGET a b", "RENAME b c", `EVALSHA ${"0".repeat(40)} 0`, "EXEC"],
  ]);
  await send(["HELLO 3", "PING"], port);
  assert.deepEqual(look(), []);
});

test("the log has a line for each new command and tenfold count, and the warning ends", async (t) => {
  const { send, look, lines } = await watched(t);
  for (const command of [...Array.from({ length: 12 }, () => "LPOP a"), "BLPOP a 0"]) {
    await send([command]);
    look();
  }
  assert.deepEqual(
    lines.map((line) => /commands_refused .*They are (.*)"/.exec(line)?.[1]),
    ["LPOP (1)", "LPOP (10)", "BLPOP (1), LPOP (12)"],
  );
  assert.equal(look(limits.refusalWarningMs - 1).length, 1);
  assert.deepEqual(look(limits.refusalWarningMs), []);
});
