/** The line that `writes_dropped` prints is applied to the traffic that led to it. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { type TestContext, test } from "node:test";
import { schema } from "../../../src/configuration/configuration-schema.ts";
import { DroppedWriteWarnings } from "../../../src/daemon/health/dropped-write-warnings.ts";
import { LogoutRules } from "../../../src/local/redis/sessions/logout-rules.ts";
import { virtualRedis } from "../../support/redis/virtual-redis.ts";

const hex32 = (user: string) => createHash("md5").update(user).digest("hex");

/**
 * A step is "wait SECONDS", or a connection and its command without the key. The connections `a` and `c`
 * lead to one node, and `b` to the other.
 */
type Traffic = readonly (readonly [keyOf: (user: string) => string, steps: string])[];

/** Returns the replies of four users' traffic, and the warning of the first node. */
async function run(t: TestContext, traffic: Traffic, logoutRules: readonly string[] = []) {
  const { cluster, sides, one, two } = virtualRedis(t, { logoutRules });
  const connections = { a: one, b: two, c: sides[0].connect() };
  const replies: string[] = [];
  for (const [keyOf, steps] of traffic) {
    for (const step of steps.split("; ")) {
      const [name, command = "", ...rest] = step.split(" ");
      if (name === "wait") {
        cluster.advance(1_000 * Number(command));
        continue;
      }
      const ask = connections[name as keyof typeof connections];
      for (const user of ["ada", "bob", "eve", "joe"])
        replies.push(String(await ask(command, keyOf(user), ...rest)));
    }
  }
  const drops = new DroppedWriteWarnings(new LogoutRules(logoutRules));
  return { replies, warning: drops.look(sides[0].server.parts.sessions.dropped.all, 0)[0] };
}

function rulesIn(text: string): readonly string[] | undefined {
  const [, value] = /_LOGOUT_RULES='([^']*)'/.exec(text) ?? [];
  return value === undefined
    ? undefined
    : (schema["local.redisLogoutRules"].read(value) ?? assert.fail(value));
}

const visits = "a SETEX 3600 guest; wait 1; b GET; b SETEX 3600 ada; wait 1";
const logout = `${visits}; b GET; b DEL; wait 1`;
const oldCookie = "a GET; a SETEX 3600 form; b GET; b SETEX 3600 again; a GET";
const token = (user: string) => `token:${hex32(user)}`;
const php = (user: string) => `PHPREDIS_SESSION:${hex32(user)}`;

const blindLogin = "wait 61; c SETEX 3600 again; a GET";

for (const [rules, keyOf, login, expected] of [
  [["pool=shop:*", "never=token:*"], token, oldCookie, ["pool=shop:*"]],
  [["never=token:*", "never=t*"], token, oldCookie, []],
  [["pool=token:*"], token, blindLogin, []],
  [[`never=${"?".repeat(40)}*`], php, oldCookie, []],
  [["request=PHPREDIS_SESSION:*"], php, "a GET; a SETEX 3600 again; a GET", []],
  [["never=sess:*"], (user: string) => `sess:${hex32(user)}`, oldCookie, ["off=sess:*"]],
  [
    ["pool=shop:*"],
    (user: string) => `a,[b]:1:django.contrib.sessions.cache${hex32(user)}`,
    oldCookie,
    ["pool=shop:*", "off=a??b?:1:django.contrib.sessions.cache*"],
  ],
] as const) {
  test(`the line that undoes a lockout under [${rules}] lets users in, and keeps PHP's rule`, async (t) => {
    const traffic: Traffic = [[keyOf, `${logout}; ${login}; ${login}`]];
    const before = await run(
      t,
      traffic.map(([key, steps]) => [key, steps.split("; ").slice(0, -1).join("; ")]),
      rules,
    );
    assert.equal(before.warning?.isRemark, false);
    assert.doesNotMatch(before.warning.text, /[\da-f]{32}/);
    const pasted = rulesIn(before.warning.text) ?? assert.fail(before.warning.text);
    assert.deepEqual(pasted, expected);
    const after = await run(t, traffic, pasted);
    assert.deepEqual([after.replies.at(-1), after.warning], ["again", undefined]);
    assert.equal(new LogoutRules(pasted).ruleOf(php("ada")), "connection");
  });
}
