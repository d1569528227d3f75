/** Each line that `doctor` prints is applied to the traffic that led to it. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { type TestContext, test } from "node:test";
import { proposeRules } from "../../../src/cli/commands/doctor/rule-proposal.ts";
import { schema } from "../../../src/configuration/configuration-schema.ts";
import { DroppedWriteWarnings } from "../../../src/daemon/health/dropped-write-warnings.ts";
import { KeySurvey } from "../../../src/local/redis/sessions/key-survey.ts";
import { LogoutRules } from "../../../src/local/redis/sessions/logout-rules.ts";
import { virtualRedis } from "../../support/redis/virtual-redis.ts";

const hashOf = (seed: string) => createHash("sha512").update(seed).digest();
const hex = (length: number) => (user: string) => hashOf(user).toString("hex").slice(0, length);
const letters = (user: string) => hashOf(user).toString("base64").replace(/\W/g, "").slice(0, 40);
const [hex16, hex32] = [hex(16), hex(32)];

/**
 * A step is "wait SECONDS", or a connection and its command without the key. The connections `a` and `c`
 * lead to one node, and `b` to the other.
 */
type Traffic = readonly (readonly [keyOf: (user: string) => string, steps: string])[];

/** Returns the replies of four users' traffic, and what `doctor` then says on the first node. */
async function run(t: TestContext, traffic: Traffic, logoutRules: readonly string[] = []) {
  const { cluster, sides, one, two } = virtualRedis(t, { logoutRules });
  const connections = { a: one, b: two, c: sides[0].connect() };
  const surveys = sides.map(({ node: { replica } }) => {
    const sources = {
      peek: (id: string) => replica.store.peek(id),
    };
    const survey = new KeySurvey(sources, logoutRules);
    replica.store.observe((id) => survey.note(id));
    return survey;
  });
  const replies: string[] = [];
  for (const [keyOf, steps] of traffic) {
    for (const step of steps.split("; ")) {
      const [name, command = "", ...rest] = step.split(" ");
      if (name === "wait") {
        cluster.advance(1_000 * Number(command));
        for (const survey of surveys) survey.look(0);
        continue;
      }
      const ask = connections[name as keyof typeof connections];
      for (const user of ["ada", "bob", "eve", "joe"])
        replies.push(String(await ask(command, keyOf(user), ...rest)));
    }
  }
  const [own, peer] = surveys.map((survey) => survey.findings(0));
  assert(own && peer);
  const said = proposeRules(own, [{ doubted: peer.forms }], false).join("\n");
  const drops = new DroppedWriteWarnings(new LogoutRules(logoutRules));
  return { replies, said, warning: drops.look(sides[0].server.parts.sessions.dropped.all, 0)[0] };
}

function rulesIn(text: string): readonly string[] | undefined {
  const [, value] = /_LOGOUT_RULES='([^']*)'/.exec(text) ?? [];
  return value === undefined
    ? undefined
    : (schema["local.redisLogoutRules"].read(value) ?? assert.fail(value));
}

const visits = "a SETEX 3600 guest; wait 1; b GET; b SETEX 3600 ada; wait 1";
const logout = `${visits}; b GET; b DEL; wait 1`;
const slowSave = `${visits}; a GET; b GET; b DEL; a SETEX 3600 late; b GET`;
const oldCookie = "a GET; a SETEX 3600 form; b GET; b SETEX 3600 again; a GET";
const token = (user: string) => `token:${hex32(user)}`;
const other = (keyOf: (user: string) => string) => (user: string) => keyOf(`other ${user}`);
const php = (user: string) => `PHPREDIS_SESSION:${hex32(user)}`;
const site = hex32("site");

const apps: readonly (readonly [string, (user: string) => string, Traffic[number][1], Traffic?])[] =
  [
    ["Laravel with its own prefix", (user) => `helpdesk_sessions:${letters(user)}`, oldCookie],
    [
      "Gitea",
      hex16,
      "a EXISTS; a SETEX 3600 ; a GET; a DEL",
      [[(user) => `repo_commits_${user}`, "a DEL; b SET 7; a GET"]],
    ],
    ["short ids after a prefix", (user) => `session:${hex16(user)}`, oldCookie],
    [
      "sessions beside their locks and counters",
      token,
      oldCookie,
      [
        [
          (user) => `${token(user)}:lock`,
          "a SET me NX EX 30; wait 1; a DEL; b SET you EX 30; a GET",
        ],
        [(user) => `token:failures:${hex32(user)}`, "a INCR; a DEL; b SET 1; a GET"],
      ],
    ],
  ];

for (const [app, keyOf, afterLogout, rest = []] of apps) {
  test(`the line for ${app} stops a slow request, and changes no other reply`, async (t) => {
    const ordinary: Traffic = [[keyOf, `${logout}; ${afterLogout}`], ...rest];
    const slow: Traffic = [[other(keyOf), slowSave]];
    const before = await run(t, [...ordinary, ...slow]);
    const rules = rulesIn(before.said) ?? assert.fail(before.said);
    assert.deepEqual(
      rules.map((each) => each.split("=")[0]),
      ["pool"],
    );
    assert.match(
      before.said,
      /"never" instead only if the library takes a new id when it finds no session/,
    );
    assert.match(before.said, /named after users.*write "off"/);
    const after = await run(t, [...ordinary, ...slow], rules);
    assert.deepEqual(after.replies.slice(0, -4), before.replies.slice(0, -4));
    assert.deepEqual(
      [before, after].map(({ replies }) => replies.slice(-4).join()),
      ["late,late,late,late", "null,null,null,null"],
    );
    assert.equal(after.said, "");
  });
}

test("doctor says that its line misses a library that reads again before it saves", async (t) => {
  const slow: Traffic = [
    [other(hex32), logout],
    [hex32, `${visits}; a GET; b DEL; a GET; a SETEX 3600 late; b GET`],
  ];
  const { said } = await run(t, slow);
  assert.match(
    said,
    /still undoes a logout if the library reads the session again just before it saves/,
  );
  const rules = rulesIn(said) ?? assert.fail(said);
  assert.equal((await run(t, slow, rules)).replies.at(-1), "late");
  const stricter = rules.map((each) => each.replace("pool=", "never="));
  assert.equal((await run(t, slow, stricter)).replies.at(-1), "null");
});

const doubts: readonly (readonly [string, RegExp, Traffic[number], Traffic[number]?])[] = [
  [
    "PHP's keys have the same length",
    /have a rule/,
    [php, visits],
    [(user) => `X${hex(48)(user)}`, logout],
  ],
];

for (const [what, reason, unfit, sessions = [token, logout] as const] of doubts) {
  test(`doctor is unsure and prints no line if ${what}`, async (t) => {
    for (const traffic of [
      [sessions, unfit],
      [unfit, sessions],
    ]) {
      const { said } = await run(t, traffic);
      assert.match(said, /It is unsure/);
      assert.match(said, reason);
      assert.equal(rulesIn(said), undefined);
    }
  });
}

test("doctor prints no line while a peer has not said what it has seen", () => {
  const said = proposeRules(
    { forms: [{ pattern: "token:??" }], logoutRules: [] },
    [{ doubted: [] }],
    true,
  ).join();
  assert.match(said, /It is unsure.*a peer did not say/);
  assert.equal(rulesIn(said), undefined);
});

test("doctor gives each doubt once", () => {
  const forms = ["*:a:?", "*:a:??"].map((pattern) => ({ pattern, doubt: "vague" as const }));
  assert.equal(proposeRules({ forms, logoutRules: [] }, [], false).length, 1);
});

test("keys that begin with one hash for the whole site are no sessions", async (t) => {
  const { said } = await run(t, [[(user) => `${site}/setupmanager::${user}`, logout]]);
  assert.equal(said, "");
});

test("a configured rule for the other keys ends the doubt, and stays first", async (t) => {
  const counter = (user: string) => `token:rate${hex(28)(user)}`;
  const { said } = await run(
    t,
    [
      [token, logout],
      [counter, "a INCR"],
    ],
    ["off=token:rate*"],
  );
  assert.deepEqual(rulesIn(said), ["off=token:rate*", `pool=token:${"?".repeat(32)}`]);
});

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
