/** Every row of the table of libraries reaches logout rules, eviction, `why` and `import --check`. */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { idsOfCookie } from "../../../../../src/cli/session-ids/cookie-ids.ts";
import { classifier } from "../../../../../src/local/redis/sessions/eviction-classes.ts";
import { kindOfName } from "../../../../../src/local/redis/sessions/kinds/record-kinds.ts";
import { type LogoutRule, libraries } from "../../../../../src/local/redis/sessions/libraries.ts";
import { LogoutRules } from "../../../../../src/local/redis/sessions/logout-rules.ts";
import { UnprotectedKeys } from "../../../../../src/migration/unprotected-keys.ts";
import { virtualRedis } from "../../../../support/redis/virtual-redis.ts";

/** What a library writes, and what it sends to the browser. */
interface Example {
  readonly key: string;
  readonly rule?: LogoutRule;
  readonly cookie?: string;
  readonly login?: string;
  readonly index?: string;
  readonly lock?: string;
}

const mixed = (length: number) => "k3Zq9XwT7r".repeat(5).slice(0, length);
const hex = "0b3c5a1e7d524c1f9a573f4f5a6b7c8d";
const uuid = "0b3c5a1e-7d52-4c1f-9a57-3f4f5a6b7c8d";
const php = "9v1k3q7r0t5u2m8n4p6s1a3c5e";
const signature = mixed(43);

const examples: Readonly<Record<string, Example>> = {
  "React Router": { key: hex, cookie: `__session=${btoa(`"${hex}"`)}.${signature}` },
  "@fastify/session": {
    key: "stored",
    cookie: `@fastify/session:v1.${Buffer.from('["stored","a"]').toString("base64url")}.${signature}`,
  },
  unstorage: { key: `unstorage:${uuid}`, cookie: uuid },
  "Better Auth": {
    key: `better-auth:${hex}`,
    rule: "never",
    cookie: `auth.token=${hex}.${signature}`,
  },
  "connect-redis, koa-redis": {
    key: `sess:${mixed(32)}`,
    rule: "never",
    cookie: `connect.sid=s%3A${mixed(32)}.${signature}`,
    login: "koa:sess:42",
  },
  "Flask-Session": { key: `session:${mixed(42)}A`, rule: "never", cookie: `session=${mixed(42)}A` },
  "gorilla/sessions": { key: `session_${"A7B2".repeat(13)}`, rule: "pool", login: "session:42" },
  "gorilla/sessions, Flask-Session with other ids": { key: `session:${hex}${hex}`, rule: "pool" },
  "scs, Shiro": {
    key: `shiro:session:${uuid}`,
    rule: "never",
    cookie: `JSESSIONID=${uuid}`,
    login: "scs:session:42",
  },
  Rack: { key: `rack:session:2::${hex}`, rule: "never", login: "rack:session:42" },
  Django: {
    key: `:1:django.contrib.sessions.cache${hex}`,
    cookie: `sessionid=${hex}`,
    rule: "never",
    login: ":1:django.contrib.sessions.cache42",
  },
  phpredis: {
    key: `PHPREDIS_SESSION:${php}`,
    rule: "connection",
    cookie: `PHPSESSID=${php}`,
    login: "PHPREDIS_SESSION:42",
    lock: `PHPREDIS_SESSION:${php}_LOCK`,
  },
  Symfony: { key: `sf_s${php}`, rule: "connection", cookie: `PHPSESSID=${php}` },
  CodeIgniter: {
    key: `ci_session:ci_session:${hex}`,
    rule: "connection",
    cookie: `ci_session=${hex}`,
    login: "ci_session:42",
    lock: `ci_session:${hex}:lock`,
  },
  "Spring Session": {
    key: `spring:session:sessions:${uuid}`,
    rule: "spring",
    cookie: `SESSION=${btoa(uuid)}`,
    index: "shop:index:org.springframework.session.Find:ada",
  },
  Laravel: { key: `laravel_database_${mixed(40)}`, rule: "connection" },
  "Laravel 13": { key: `my-shop-database-my-shop-session-${mixed(40)}`, rule: "connection" },
  Moodle: { key: `session_${php}`, rule: "connection", cookie: `MoodleSession=${php}` },
  Magento: { key: `sess_${php}`, rule: "connection", cookie: `PHPSESSID=${php}` },
  starsessions: { key: `starsessions.${hex}`, rule: "pool", cookie: `session=${hex}` },
  mod_auth_openidc: { key: `s:${mixed(42)}A`, rule: "never", index: `d:${mixed(42)}A` },
  Roundcube: { key: php, rule: "off", cookie: `roundcube_sessid=${php}` },
  "Redisson for Tomcat": {
    key: `redisson:tomcat_session:${hex}.web1`,
    cookie: `JSESSIONID=${hex}.web1`,
  },
  "Sa-Token": { key: `satoken:login:token:${uuid}`, cookie: `satoken=${uuid}` },
  "oauth2-proxy": { key: `_oauth2_proxy-${hex}` },
  "ASP.NET Core": { key: `shop:AuthSessionStore-${uuid}` },
};

const rules = new LogoutRules();
const classify = classifier({ logoutRules: [], evictLast: [] });

test("each library has one example", () => {
  assert.deepEqual(libraries.map(({ name }) => name).sort(), Object.keys(examples).sort());
});

test("no pattern has flags or unnamed capturing groups, which joining them would break", () => {
  for (const { name, key, logins, namespace, indexes } of libraries) {
    for (const pattern of [key?.prefix, key && RegExp(key.id), logins, namespace, indexes]) {
      if (!(pattern instanceof RegExp)) continue;
      assert.equal(pattern.flags, "", name);
      const match = RegExp(`${pattern.source}|`).exec("");
      assert.equal(match?.length, 1 + Object.keys(match?.groups ?? {}).length, name);
    }
  }
});

test("keys that only resemble those of Laravel 13 and Moodle get no rule", () => {
  for (const key of [
    `shop-database-shop-cache-cart-session-${mixed(40)}`,
    `shop-database-cart-session-${mixed(40)}`,
    `session_${uuid}`,
    "session_christopherandersonsmith12",
    `session_${php}.lock`,
    `cart_session_${php}`,
  ])
    assert.equal(rules.ruleOf(key), "off", key);
});

for (const library of libraries) {
  test(`the row of ${library.name} decides logouts, eviction, why and import --check [slow]`, async (t) => {
    const { key, rule, cookie, login, index, lock } = examples[library.name] ?? assert.fail();
    assert.equal(library.key?.rule, rule);
    assert.equal(rules.ruleOf(key), rule ?? "off");
    assert.equal(kindOfName(key, rules) === "session", rule !== undefined);
    if (library.logins) assert(login && rules.isLogin(login) && !rules.isProtected(login));
    if (library.lockSuffix) assert(lock && rules.isSessionLock(lock) && !rules.isLogin(lock));
    if (!library.hidesId) {
      const ids = idsOfCookie(cookie ?? assert.fail("no cookie"), undefined);
      assert(ids.some(({ id, prefixes }) => prefixes.some((prefix) => prefix + id === key)));
    }
    if (!library.key && !library.namespace) return;

    const { one, sides } = virtualRedis(t, {});
    const keys = library.indexes ? [key, index ?? assert.fail()] : [key];
    await one("SET", key, "value", "EX", 60);
    if (index !== undefined) await one("SADD", index, "member");
    const records = [...sides[0].node.replica.store.records.all()];
    assert.deepEqual(
      keys.map((each) => classify(records.find(({ id }) => id === each) ?? assert.fail(each))),
      ["session", "kept"].slice(0, keys.length),
    );

    const unprotected = new UnprotectedKeys();
    const found = { prefix: "", type: "string", bytes: 1, obstacle: undefined };
    unprotected.add([...keys, "page:1"].map((each) => ({ ...found, key: each })));
    assert.deepEqual(unprotected.patterns, [{ pattern: "page:*", keys: 1, hasRandomIds: false }]);
  });
}
