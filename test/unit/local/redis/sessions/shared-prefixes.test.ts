/** Under a prefix that apps use too, a default rule drops only what plainly is its library's. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Ask, virtualRedis } from "../../../../support/redis/virtual-redis.ts";

const uuid = "0b7e4c1a-52d9-4f36-a8e0-9c3d71f5b624";
const hex = uuid.replaceAll("-", "");
const mixed = (length: number) => "q7ZKx4Tm9BwE".repeat(8).slice(0, length);
const php = "9v1k3q7r0t5u2m8n4p6s1a3c5e";

/** A string, or the fields of a hash. */
type Content = string | readonly string[];

const express = '{"cookie":{"originalMaxAge":null,"expires":null,"path":"/"},"user":"ada"}';
const node = [
  express,
  JSON.stringify({ value: express }),
  // The app has set `maxAge` to undefined.
  '{"cookie":{"expires":null,"httpOnly":true,"path":"/"},"user":"ada"}',
  '{"user":"ada","_expire":1900000000000,"_maxAge":86400000}',
  '{"user":"ada","_session":true}',
  '{"cookie":{"httpOnly":true,"path":"/","overwrite":true,"signed":true},"user":"ada"}',
];
const gob = "\r\x7f\x04\x01\x02\xff\x80\x00\x01\x10\x01\x10\x00\x00\x04\xff\x80\x00\x00";
const flask = ["\x82\xaa_permanent\xc3\xa4user\xa3ada", '{"_permanent":true,"user":"ada"}'];
const phpSession = 'user|s:3:"ada";';
const moodle = [["sessdata"], ["id", "timemodified", "userid"], phpSession];
const sealed = `${mixed(16)}.${mixed(90)}.${mixed(22)}`;

/** What the libraries save under each key. */
const saves: Readonly<Record<string, readonly Content[]>> = {
  [`sess:${uuid}`]: node,
  [`sess:shop:${mixed(32)}`]: node,
  [`koa:sess:${mixed(32)}`]: node,
  [`session:${hex}${hex}`]: [gob, ...flask, express],
  [`session:tenant_${uuid}`]: [gob],
  [`session_token_${uuid}`]: [gob],
  [`session_${php}`]: moodle,
  [`session_${hex}`]: moodle,
  [`sess_${hex}`]: [["data", "lock"], ["pid", "lock", "req"], ["writes"], phpSession],
  [`sf_s${hex}`]: [phpSession, "\x00\x00\x00\x02\x14\x01\x11\x09_sf2_meta\x14\x00"],
  [`laravel_database_${mixed(40)}`]: [
    's:26:"a:1:{s:6:"_flash";a:0:{}}";',
    's:32:"{"_flash":{"old":[],"new":[]}}";',
    's:16:"eyJpdiI6IjEyMyJ9";',
  ],
  [`s:${mixed(42)}A`]: [sealed, `eyJhbGciOiAiZGlyIiwgImVuYyI6ICJBMjU2R0NNIn0..${sealed}`],
};

const webToken = `eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJhZGEifQ.${mixed(43)}`;
const ofApps: readonly Content[] = [
  hex,
  webToken,
  "",
  "ada|admin",
  '{"user":"ada","is_permanent":true,"_token":"1"}',
  // express-openid-connect may name a session after the provider's, which outlives a logout.
  '{"header":{"iat":1,"uat":1,"exp":2},"data":{},"cookie":{"expires":2000,"maxAge":1000}}',
  "\x81\xa4user\xa3ada",
  'a:1:{s:4:"user";s:3:"ada";}',
  ["userid", "data", "cookie"],
];

function write(ask: Ask, key: string, content: Content) {
  if (typeof content === "string") return ask("SET", key, content);
  return ask("HSET", key, ...content.flatMap((field) => [field, "1"]));
}

/** A client reads a key, another node deletes it, and the client writes it again. */
async function comesBack({ one, two }: { one: Ask; two: Ask }, key: string, content: Content) {
  await two("DEL", key);
  await two("SET", key, "first", "NX");
  assert.equal(await one("GET", key), "first");
  await two("DEL", key);
  await write(one, key, content);
  return (await two("EXISTS", key)) === ":1";
}

for (const [key, contents] of Object.entries(saves)) {
  test(`${key}: a late save of the library is dropped, and an app's next login is stored`, async (t) => {
    const site = virtualRedis(t);
    for (const each of contents) assert(!(await comesBack(site, key, each)), String(each));
    for (const each of ofApps) assert(await comesBack(site, key, each), String(each));
  });
}

test("a library's own prefix, an exact id and an operator's rule go by the key", async (t) => {
  const site = virtualRedis(t, { logoutRules: ["never=sess:*"] });
  const exact = [`session:${mixed(42)}A`, `session_${"A7B2".repeat(13)}`];
  const others = [`sess:${uuid}`, `scs:session:${hex}`, `PHPREDIS_SESSION:${hex}`];
  others.push(`PHPREDIS_CLUSTER_SESSION:${hex}`);
  for (const key of [...exact, ...others, `shop-database-shop-session-${mixed(40)}`]) {
    assert(!(await comesBack(site, key, '{"user":"ada"}')), key);
    // Flask's ids look like the hash of a user's name.
    assert.equal(await comesBack(site, key, webToken), key === exact[0], key);
  }
});

test("only the library's write is kept from a key that has begun again", async (t) => {
  const { one, two } = virtualRedis(t);
  const key = `session_${hex}`;
  await two("HSET", key, "userid", "42");
  await one("HGETALL", key);
  await two("DEL", key);
  await two("HSET", key, "userid", "0");
  await one("HSET", key, "sessdata", "late");
  await one("HSET", key, "token", "next");
  assert.deepEqual(await two("HMGET", key, "sessdata", "token"), {
    type: "*",
    items: [null, "next"],
  });
});

test("an app's set, and its empty string after a miss, are stored under a shared prefix", async (t) => {
  const { one, two } = virtualRedis(t);
  const key = `session_${hex}`;
  await two("SADD", key, "first");
  await one("SMEMBERS", key);
  await two("DEL", key);
  await one("SADD", key, "second");
  assert.equal(await two("DEL", key), ":1");
  assert.equal(await one("GET", key), null);
  await one("SET", key, "");
  assert.equal(await two("GET", key), "");
});

test("PHP's empty session does not wipe a login that came after its miss", async (t) => {
  const { one, two } = virtualRedis(t);
  const key = `sess_${php}`;
  assert.equal(await one("GET", key), null);
  await two("SET", key, phpSession);
  await one("SET", key, "");
  assert.equal(await two("GET", key), phpSession);
});
