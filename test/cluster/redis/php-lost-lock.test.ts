/** A real request of phpredis loses its session lock on a real sidecar, to a logout or to itself. */
import { strict as assert } from "node:assert";
import { execFile, spawn, spawnSync } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";
import { idOf } from "../../support/generators/session-id.ts";
import { TestProcess } from "../../support/processes/test-process.ts";
import { RedisSite } from "../../support/redis/redis-site.ts";
import { eventually } from "../../support/until.ts";

const skip = spawnSync("php", ["-r", "new Redis;"]).status !== 0 && "phpredis is not installed";

function argumentsOf(socket: string, code: string, limitSeconds = 300): string[] {
  const settings = [
    "session.save_handler=redis",
    `session.save_path="unix://${socket}?read_timeout=60"`,
    "redis.session.locking_enabled=1",
    "redis.session.lock_retries=12000",
    "redis.session.lock_wait_time=20000",
    `max_execution_time=${limitSeconds}`,
    "display_errors=stderr",
  ];
  const page = `session_id("${idOf("ada")}"); session_start() or exit(1); ${code}`;
  return [...settings.flatMap((each) => ["-d", each]), "-r", page];
}

for (const fault of ["stalls", "crashes"]) {
  test(`a request whose sidecar ${fault} does not undo a logout`, { skip }, async (t) => {
    const site = await RedisSite.sealed(3);
    t.after(() => site.close());
    const page = async (code: string) =>
      (await promisify(execFile)("php", argumentsOf(site.socketOf(0), code))).stdout;
    await page('$_SESSION["user"] = "ada"; $_SESSION["cart"] = 1;');
    const waits = 'echo "locked\\n"; fgets(STDIN); $_SESSION["report"] = 1;';
    const child = spawn("php", argumentsOf(site.socketOf(2), waits));
    const slow = new TestProcess(child);
    t.after(() => slow.stop());
    await slow.until(() => slow.output.includes("locked"), "the slow request has its lock");
    const node = site.nodes[2] ?? assert.fail();
    if (fault === "stalls") node.signal("SIGSTOP");
    else await node.kill("SIGKILL");
    await page('unset($_SESSION["user"]);');
    if (fault === "stalls") node.signal("SIGCONT");
    else await node.start();
    child.stdin.end("\n");
    await slow.ended;
    assert.match(slow.output, /Failed to write session data/);
    assert.equal(await page('echo implode(",", array_keys($_SESSION));'), "cart");
    await eventually(() => node.log.includes("save_refused"), "the sidecar logs the refusal");
  });
}

test("session_reset() gets the lock after its TTL, and then saves", { skip }, async (t) => {
  const site = await RedisSite.sealed(1);
  t.after(() => site.close());
  const socket = site.socketOf(0);
  // A lock with a shorter TTL is never extended, and would simply expire.
  const page = async (code: string) =>
    (await promisify(execFile)("php", argumentsOf(socket, code, 25))).stdout;
  await page('$_SESSION["cart"] = "a book";');
  // The witness expires before the lock does, so it is left only if the lock has lapsed early.
  const resets = `$redis = new Redis; $redis->connect("${socket}"); $redis->setex("witness", 15, 1);
    $_SESSION["cart"] = "a mistake"; session_reset(); $_SESSION["undone"] = 1;
    echo $redis->exists("witness");`;
  assert.equal(await page(resets), "0");
  assert.equal(await page("echo json_encode($_SESSION);"), '{"cart":"a book","undone":1}');
});
