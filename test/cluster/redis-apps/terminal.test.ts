/** The manual's lines that start a sidecar for Redis clients in a terminal, and its logout rules. */
import { strict as assert } from "node:assert";
import { randomUUID } from "node:crypto";
import { type TestContext, test } from "node:test";
import { procedure } from "../../support/procedures.ts";
import { freeTcpPort, freeUdpPort } from "../../support/processes/free-port.ts";
import { Machine } from "../../support/processes/machine.ts";
import { RedisClient } from "../../support/redis/redis-client.ts";
import { eventually } from "../../support/until.ts";
import { build } from "./app-builds.ts";
import { unlessWanted as skip } from "./app-site.ts";

const onSocket = procedure("config/manual/redis-clients.md", "On a Unix socket", [1, 0]);
const variable = "SESSIONCAST_LOCAL_REDIS_LOGOUT_RULES";

function openTerminal(t: TestContext): Machine {
  const machine = new Machine(t);
  machine.installCommand();
  machine.env.SESSIONCAST_SOCKET = `${machine.home}/sidecar.sock`;
  return machine;
}

async function start(machine: Machine, script: string) {
  const sidecar = machine.sh("", script, {
    SESSIONCAST_CLUSTER: `test-${process.pid}`,
    SESSIONCAST_GOSSIP_PORT: `${await freeUdpPort()}`,
  });
  await sidecar.until(() => /\bready\b/.test(sidecar.output), "the sidecar is ready");
  return sidecar;
}

/** Starts a sidecar on a Unix socket, with this line among its settings. */
async function startWith(t: TestContext, setting = "") {
  const machine = openTerminal(t);
  await start(machine, `set -a\n${setting}\n${onSocket.shellBlocks[0]}`);
  const redis = await RedisClient.connect(`${machine.home}/redis.sock`);
  const other = await RedisClient.connect(`${machine.home}/redis.sock`);
  for (const each of [redis, other]) t.after(() => each.close());
  const save = (key: string, value = `ada ${Date.now()}`) => redis.ask("SETEX", key, "1800", value);
  /** With `reads`, the client finds the key missing before it writes the key again. */
  const keepsRewrite = async (key: string, reads = false) => {
    await save(key);
    await other.ask("DEL", key);
    if (reads) await redis.ask("GET", key);
    const again = '{"cookie":{"originalMaxAge":null}}';
    await save(key, again);
    return (await redis.ask("GET", key)) === again;
  };
  /** Keeps three sessions in use until `doctor` says this. */
  const doctorSays = async (pattern: RegExp, prefix?: string) => {
    const keys = prefix === undefined ? [] : [1, 2, 3].map(() => prefix + randomUUID());
    let said = "";
    await eventually(async () => {
      for (const key of keys) await save(key);
      said = await machine.ask("", "doctor");
      return pattern.test(said);
    }, `doctor says ${pattern}`).catch(() => assert.match(said, pattern));
    return said;
  };
  return { redis, keepsRewrite, doctorSays };
}

test("the TCP port takes the password of its file, and the user default", { skip }, async (t) => {
  const missing = build(["redis-cli", "-v"]);
  if (missing !== undefined) return t.skip(missing);
  const [block = ""] = procedure(
    "config/manual/redis-clients.md",
    "On a TCP port",
    [1, 0],
  ).shellBlocks;
  const [machine, port] = [openTerminal(t), await freeTcpPort()];
  await start(machine, block.replace("6379", `${port}`));
  const set = (options: string) => machine.run("", `redis-cli -p ${port} ${options} SET key 1`);
  assert.match(await set('--user default --pass "$(cat redis-password)"'), /^OK$/m);
  assert.match(await set(""), /NOAUTH/);
});

test("run gives PHPUnit an empty sidecar, and exits with its code", { skip }, async (t) => {
  const missing = build(["phpunit", "--version"]);
  if (missing !== undefined) return t.skip(missing);
  const [line = ""] = procedure(
    "config/manual/redis-clients.md",
    "Development and tests",
    [1, 0],
  ).shellBlocks;
  const machine = openTerminal(t);
  machine.write("shop/vendor/bin/phpunit", '#!/bin/sh\nexec phpunit "$@"');
  machine.write(
    "shop/phpunit.xml",
    `<phpunit stderr="true"><testsuite name="all"><file>StartsTest.php</file></testsuite><php>
      <ini name="session.save_handler" value="redis"/>
      <ini name="session.save_path" value="unix://${machine.home}/test-redis.sock"/>
    </php></phpunit>`,
  );
  machine.write(
    "shop/StartsTest.php",
    `<?php class StartsTest extends PHPUnit\\Framework\\TestCase {
      function testCount() {
        session_id("${"a".repeat(26)}");
        session_start();
        $_SESSION["starts"] = $starts = ($_SESSION["starts"] ?? 0) + 1;
        session_write_close();
        $this->assertEquals(getenv("STARTS"), $starts);
      }
    }`,
  );
  const persisted = line.replace(" -- ", " --persist -- ");
  for (const [script, STARTS, code] of [
    [line, 1, 0],
    [line, 2, 1],
    [persisted, 1, 0],
    [persisted, 2, 0],
  ] as const) {
    const run = machine.sh("shop", script, { STARTS });
    assert.equal(await run.ended, code, run.output);
    assert.match(run.output, code === 0 ? /OK \(1 test/ : /Failed asserting that 1 matches/);
  }
});

test("the example of logout rules gives each prefix its rule", { skip }, async (t) => {
  const { shellBlocks } = procedure(
    "config/manual/reference/logout-rules.md",
    "Rules for your own prefixes",
    [1, 0],
  );
  const keptBy = async (setting = "") => {
    const { keepsRewrite } = await startWith(t, setting);
    const kept: string[] = [];
    for (const prefix of ["shop:sess:", "predis:", "sess:cache:", "sess:"]) {
      if (await keepsRewrite(prefix + randomUUID())) kept.push(`${prefix} always`);
      else if (await keepsRewrite(prefix + randomUUID(), true)) kept.push(`${prefix} after a read`);
    }
    return kept;
  };
  assert.deepEqual(await keptBy(), ["shop:sess: always", "predis: always"]);
  assert.deepEqual(await keptBy(shellBlocks[0]), ["predis: after a read", "sess:cache: always"]);
});

test("the page's rule for the keys that doctor names makes a logout hold", { skip }, async (t) => {
  const [line = ""] = procedure(
    "config/manual/reference/logout-rules.md",
    "Sessions without a logout rule",
    [1, 3],
  ).shellBlocks;
  const key = () => `login_tokens:${randomUUID()}`;
  const bare = await startWith(t);
  await bare.doctorSays(/Keys like login_tokens:\* /, "login_tokens:");
  assert(await bare.keepsRewrite(key()));
  assert.equal(await (await startWith(t, line)).keepsRewrite(key(), true), false);
});

test("doctor's line undoes a rule that blocks a login, and no other", { skip }, async (t) => {
  procedure("config/manual/reference/logout-rules.md", "Undo a rule", [0, 0]);
  for (const prefix of ["login:", "scs:session:"]) {
    const key = () => prefix + randomUUID();
    const blocking = await startWith(t, `${variable}='never=shop:*,never=login:*'`);
    const blocked = key();
    for (const _ of [1, 2]) assert.equal(await blocking.keepsRewrite(blocked, true), false);
    const said = await blocking.doctorSays(/writes_dropped/);
    const [line] = /\w+_LOGOUT_RULES='[^']*'/.exec(said) ?? assert.fail(said);
    const mended = await startWith(t, line);
    assert.equal(await mended.keepsRewrite(key(), true), true, line);
    assert.equal(await mended.keepsRewrite(`shop:${randomUUID()}`, true), false, line);
  }
});
