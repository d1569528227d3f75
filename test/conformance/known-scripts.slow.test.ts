/** Each port of a script leaves the reply, the value and the TTL that its original leaves in a real Redis. */
import { strict as assert } from "node:assert";
import { hash } from "node:crypto";
import { test } from "node:test";
import { knownScripts } from "../../src/local/redis/lua/known-scripts.ts";
import { RedisClient } from "../support/redis/redis-client.ts";
import { RedisProcess, withoutRedis } from "../support/redis/redis-process.ts";
import { serveRedis } from "../support/redis/served-redis.ts";

/** All TTLs are whole hours, so a slow machine cannot change the hour that one is nearest to. */
const hourMs = 3_600_000;
const owners = ["ada", "grace"];
const odd = ["0", "-1", "0.5", "-0.5", "", "soon"];
const seconds = ["3600", "36e2", ...odd];
const ms = ["3600000", "36e5", "-3600000", "-36000000", ...odd];

/** The commands that prepare a key, without the key. */
const states = [
  ["DEL"],
  ["SET", "ada"],
  ["SET", "ada", "NX", "EX", "18000"],
  ["SET", "0"],
  ["SET", "7", "EX", "18000"],
  ["HSET", "ada", "1"],
] as const;

interface Original {
  /** The library's text, byte for byte, unless `sha` names another. */
  readonly text: string;
  readonly sha?: string;
  /** The values to try for each argument. */
  readonly choices: readonly string[][];
}

const originals: Readonly<Record<string, Original>> = {
  "phpredis releases": {
    text: `if redis.call("get",KEYS[1]) == ARGV[1] then return redis.call("del",KEYS[1]) else return 0 end`,
    choices: [owners],
  },
  "Laravel releases": {
    text: `if redis.call("get",KEYS[1]) == ARGV[1] then
    return redis.call("del",KEYS[1])
else
    return 0
end`,
    choices: [owners],
  },
  // No package that the tests install has this script, so the text only restates what it does.
  "Laravel refreshes": {
    sha: "d5f94f1848f0c54fff99d99dbc4d54184a157c02",
    text: `local lock, owner, seconds = KEYS[1], unpack(ARGV)
      if redis.call("GET", lock) ~= owner then return 0 end
      if seconds + 0 <= 0 then redis.call("PERSIST", lock) else redis.call("EXPIRE", lock, seconds) end
      return 1`,
    choices: [owners, seconds],
  },
  "Laravel adds": {
    text: `return redis.call('exists',KEYS[1])<1 and redis.call('setex',KEYS[1],ARGV[2],ARGV[1])`,
    choices: [owners, seconds],
  },
  "redis-py releases": {
    text: `
        local token = redis.call('get', KEYS[1])
        if not token or token ~= ARGV[1] then
            return 0
        end
        redis.call('del', KEYS[1])
        return 1
    `,
    choices: [owners],
  },
  "redis-py 6 extends": {
    text: `
        local token = redis.call('get', KEYS[1])
        if not token or token ~= ARGV[1] then
            return 0
        end
        local expiration = redis.call('pttl', KEYS[1])
        if not expiration then
            expiration = 0
        end
        if expiration < 0 then
            return 0
        end

        local newttl = ARGV[2]
        if ARGV[3] == "0" then
            newttl = ARGV[2] + expiration
        end
        redis.call('pexpire', KEYS[1], newttl)
        return 1
    `,
    choices: [owners, ms, ["0", "1"]],
  },
  "redis-py 6 reacquires": {
    text: `
        local token = redis.call('get', KEYS[1])
        if not token or token ~= ARGV[1] then
            return 0
        end
        redis.call('pexpire', KEYS[1], ARGV[2])
        return 1
    `,
    choices: [owners, ms],
  },
  "redis-py 8.2 extends": {
    text: `
        local token = redis.call('get', KEYS[1])
        if not token or token ~= ARGV[1] then
            return 0
        end
        local expiration = redis.call('pttl', KEYS[1])
        if not expiration then
            expiration = 0
        end
        if expiration < 0 then
            return 0
        end

        local newttl = ARGV[2]
        if ARGV[3] == "0" then
            newttl = ARGV[2] + expiration
        end
        if tonumber(newttl) <= 0 then
            return 1
        end
        redis.call('pexpire', KEYS[1], newttl)
        return 1
    `,
    choices: [owners, ms, ["0", "1"]],
  },
  "redis-py 8.2 reacquires": {
    text: `
        local token = redis.call('get', KEYS[1])
        if not token or token ~= ARGV[1] then
            return 0
        end
        if tonumber(ARGV[2]) > 0 then
            redis.call('pexpire', KEYS[1], ARGV[2])
        end
        return 1
    `,
    choices: [owners, ms],
  },
  "Better Auth counts": {
    text: `
local value = redis.call("INCR", KEYS[1])
if value == 1 then
  redis.call("EXPIRE", KEYS[1], ARGV[1])
end
return value
`,
    choices: [seconds],
  },
};

function combinationsOf([first, ...rest]: readonly string[][]): string[][] {
  if (first === undefined) return [[]];
  return combinationsOf(rest).flatMap((others) => first.map((value) => [value, ...others]));
}

async function outcomeOf(client: RedisClient, key: string, ...commands: string[][]) {
  let reply: unknown;
  for (const command of commands) reply = await client.ask(...command);
  const ttlMs = Number(String(await client.ask("PTTL", key)).slice(1));
  return {
    // Redis adds the script's line to an error, so only the code is compared.
    reply: typeof reply === "string" ? reply.replace(/^(-\w+) .*/s, "$1") : reply,
    value: await client.ask("GET", key),
    ttl: ttlMs < 0 ? ttlMs : Math.round(ttlMs / hourMs),
  };
}

test("each port has its original here", () => {
  const shas = Object.values(originals).map(({ text, sha }) => sha ?? hash("sha1", text));
  assert.deepEqual(shas.sort(), [...knownScripts.keys()].sort());
});

for (const protocol of ["2", "3"]) {
  test(`ports do what their scripts do, in RESP${protocol}`, {
    skip: withoutRedis(),
  }, async (t) => {
    const redis = await RedisProcess.start();
    t.after(() => redis.close());
    const { server } = await serveRedis(t);
    const ours = await RedisClient.connect(server.path);
    const model = await RedisClient.connect(redis.socket);
    t.after(() => [ours.close(), model.close()]);
    for (const client of [ours, model]) await client.ask("HELLO", protocol);
    let count = 0;
    for (const [name, { text, choices, sha = hash("sha1", text) }] of Object.entries(originals)) {
      await t.test(name, async () => {
        for (const [command, ...rest] of states) {
          for (const values of combinationsOf(choices)) {
            const key = `job:lock:${count++}`;
            const prepare = [command, key, ...rest];
            const given = ["1", key, ...values];
            assert.deepEqual(
              // The sidecar never gets the text, so only the port can answer.
              {
                prepare,
                values,
                ...(await outcomeOf(ours, key, prepare, ["EVALSHA", sha, ...given])),
              },
              {
                prepare,
                values,
                ...(await outcomeOf(model, key, prepare, ["EVAL", text, ...given])),
              },
            );
          }
        }
      });
    }
  });
}
