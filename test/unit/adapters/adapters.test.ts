import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { test } from "node:test";
import {
  attributeWithCookie,
  cookieFrom,
  idleMsOf,
} from "../../../src/adapters/connect/stored-cookie.ts";
import { attributesOf, valuesOf, withAttributes } from "../../../src/adapters/engine/attributes.ts";
import { Consistency } from "../../../src/adapters/engine/consistency.ts";
import { Snapshot } from "../../../src/adapters/engine/snapshot.ts";
import { guessedMarkText, notePrefix, ownerMarkPrefix } from "../../../src/base/stored-names.ts";
import { limits } from "../../../src/protocol/limits.ts";

const nowMs = 1_800_000_000_000;
const stamp = "186264--2083389439-4000000000";

function at(ms: number): string {
  return new Date(nowMs + ms).toISOString();
}

test("a baseline reports changed, added and removed attributes once", () => {
  const before = attributesOf(
    { same: [1, { a: 1 }], changed: { a: 1 }, removed: 1, none: undefined },
    {},
  );
  const baseline = new Snapshot({ attributes: before });
  const after = attributesOf({ same: [1, { a: 1 }], changed: { a: 2 }, added: null }, {});
  const changes = baseline.changesTo(after);
  assert.deepEqual([...changes.set.keys()], ["changed", "added"]);
  assert.deepEqual(changes.unset, ["removed"]);
  baseline.sent(changes);
  assert.deepEqual(baseline.changesTo(after), { set: new Map(), unset: [], owner: undefined });
  baseline.failed(changes);
  assert.deepEqual([...baseline.changesTo(after).set.keys()], ["changed", "added"]);
  assert.deepEqual(baseline.changesTo(after).unset, ["removed"]);
});

test("a baseline reports a change of owner once", () => {
  const baseline = new Snapshot({ owner: "ada" });
  const ownerAfter = (owner: string | null | undefined) =>
    baseline.changesTo(new Map(), owner).owner;
  assert.deepEqual([undefined, "ada", null, "bob"].map(ownerAfter), [
    undefined,
    undefined,
    null,
    "bob",
  ]);
  const changes = baseline.changesTo(new Map(), null);
  baseline.sent(changes);
  assert.equal(ownerAfter(null), undefined);
  baseline.failed(changes);
  assert.equal(ownerAfter(null), null);
});

test("reserved property names are neither loaded into a session object nor saved from it", () => {
  const stored = JSON.parse('{"__proto__": 1, "constructor": 2, "save": 3, "user": "ada"}');
  const { session, attributes } = withAttributes(stored, { save: undefined });
  assert.deepEqual(
    [Object.entries(session), [...attributes.keys()]],
    [[["user", "ada"]], ["user"]],
  );
  for (const name of ["constructor", "save"]) {
    const isNamed = { code: "SESSIONCAST_INVALID", message: new RegExp(`^"${name}" is`) };
    assert.throws(() => attributesOf({ user: "ada", [name]: 1 }, { save: undefined }), isNamed);
  }
});

test("large integers are passed to frameworks as strings", () => {
  const stored = { count: 2n ** 70n, of: [{ it: 1n, is: true }], at: new Date(0) };
  const { session, attributes } = withAttributes(stored, {});
  assert.deepEqual(session, {
    count: String(2n ** 70n),
    of: [{ it: "1", is: true }],
    at: new Date(0),
  });
  const { set } = new Snapshot({ attributes }).changesTo(attributesOf(session, {}));
  assert.equal(set.size, 0);
});

test("a lone surrogate becomes U+FFFD anywhere in a JSON value", () => {
  const session = {
    cut: "a\ud83d",
    nested: { "\udc00key": ["whole \ud83d\ude00", "cut \ud83d", "\\ud83d is text"] },
  };
  assert.deepEqual(valuesOf(attributesOf(session, {})), {
    cut: "a\ufffd",
    nested: { "\ufffdkey": ["whole \ud83d\ude00", "cut \ufffd", "\\ud83d is text"] },
  });
});

test("a session's lifetime comes from its cookie", () => {
  const of = (cookie: object, lastMs?: number) => idleMsOf({ cookie }, nowMs, lastMs);
  assert.equal(idleMsOf({}, nowMs, undefined), undefined);
  assert.equal(of({ originalMaxAge: null, expires: null }), undefined);
  assert.equal(of({ expires: at(500) }), 500);
  assert.equal(of({ expires: at(-500), originalMaxAge: 60_000 }), -500);
  assert.equal(of({ maxAge: 1_234.5 }), 1_235);
  // The clock went on between two readings; it is the same length as before.
  assert.equal(of({ expires: at(59_990), originalMaxAge: 59_999 }, 60_000), 60_000);
  assert.equal(of({ expires: at(59_990), originalMaxAge: 60_000 }), 60_000);
  // An end of its own, and a short time where a little is a lot.
  assert.equal(of({ expires: at(5_000), originalMaxAge: 60_000 }), 5_000);
  assert.equal(of({ expires: at(190), originalMaxAge: 200 }, 180), 200);
  assert.equal(of({ expires: "9999-12-31T00:00:00Z" }), limits.durationMsMax);
});

test("a cookie whose expiry alone has moved counts as unchanged", () => {
  const stored = { originalMaxAge: 60_000, expires: at(60_000), path: "/", secure: true };
  const isAlike = (now: unknown, before: unknown = stored) => {
    const baseline = new Snapshot({
      attributes: attributesOf({ cookie: before }, {}, attributeWithCookie),
    });
    return (
      baseline.changesTo(attributesOf({ cookie: now }, {}, attributeWithCookie)).set.size === 0
    );
  };
  const moved = { expires: new Date(nowMs + 90_000), originalMaxAge: 59_999 };
  assert(isAlike({ ...stored, ...moved, originalExpires: at(60_000) }));
  assert(isAlike({ ...stored, ...moved, domain: undefined }));
  assert(isAlike({ toJSON: () => ({ ...stored, ...moved }), data: "of the framework" }));
  assert(!isAlike({ ...stored, originalMaxAge: 90_000 }));
  assert(!isAlike({ ...stored, originalMaxAge: null, expires: null }));
  assert(!isAlike({ ...stored, secure: false }));
  assert(!isAlike({ ...stored, secure: undefined }));
  assert(!isAlike({ ...stored, domain: "example.org" }));
  const ends = { originalMaxAge: null, expires: null, path: "/" };
  assert(isAlike({ ...ends }, ends));
  assert(!isAlike({ ...ends, expires: at(0) }, ends));
  const nested = { ...stored, of: { app: 1 } };
  assert(isAlike({ ...stored, of: { app: 1 } }, nested));
  assert(!isAlike({ ...stored, of: { app: 2 } }, nested));
  assert(!isAlike(1, 2));
});

test("a cookie is stored as it was when it was compared", () => {
  const cookie = { originalMaxAge: 60_000, expires: at(60_000), path: "/" };
  const attributes = attributesOf({ cookie }, {}, attributeWithCookie);
  const of = { app: 1 };
  const before = attributesOf({ cookie: { ...cookie, of } }, {}, attributeWithCookie);
  of.app = 2;
  const now = attributesOf({ cookie: { ...cookie, of } }, {}, attributeWithCookie);
  assert.equal(new Snapshot({ attributes: before }).changesTo(now).set.size, 1);
  cookie.path = "/changed since";
  assert.deepEqual(valuesOf(attributes), { cookie: { ...cookie, path: "/" } });
});

test("values are compared and stored in their JSON form", () => {
  const of = {
    no: undefined,
    act: () => 1,
    nan: Number.NaN,
    day: new Date(nowMs),
    nil: null,
    is: true,
  };
  const attributes = attributesOf(of, {});
  assert.deepEqual(valuesOf(attributes), JSON.parse(JSON.stringify(of)));
  const { set, unset } = new Snapshot({ attributes }).changesTo(attributesOf({ ...of }, {}));
  assert.deepEqual([set.size, unset.length], [0, 0]);
  const isNamed = {
    code: "SESSIONCAST_INVALID",
    message: /^"large" cannot be stored: JSON supports/,
  };
  assert.throws(() => attributesOf({ large: 1n }, {}), isNamed);
});

test("a session that the sidecar still holds is never loaded as expired", () => {
  const cookie = { originalMaxAge: 60_000, expires: at(-5_000) };
  const end = (expiresAt: number | undefined) =>
    (cookieFrom(cookie, expiresAt, nowMs) as { expires: string }).expires;
  assert.equal(end(nowMs + 30_000), at(30_000));
  assert.equal(end(nowMs - 2_000), at(1_000));
  assert.equal(end(undefined), at(1_000));
});

test("a stored cookie has no field that would break a framework", () => {
  const stored = { path: "/a", secure: true, expires: null, of: { app: 1 } };
  const broken = {
    maxAge: "soon",
    originalMaxAge: "1",
    domain: 5,
    toJSON: 1,
    data: 1,
    serialize: 1,
  };
  assert.deepEqual(cookieFrom({ ...stored, ...broken }, undefined, nowMs), stored);
  assert.deepEqual(cookieFrom({ expires: "soon", httpOnly: 0 }, undefined, nowMs), {});
  assert.equal((cookieFrom("chocolate", undefined, nowMs) as { path: string }).path, "/");
});

test("an older secret still verifies cookies, but signs none", () => {
  const claimOf = (secrets: string | string[], claim?: string) => {
    const consistency = new Consistency({ consistencySecret: secrets });
    const visit = consistency.visit(claim && `a=b; sessioncast.at=${claim}; c=d`);
    const stamps = consistency.atLeast(visit, "s", nowMs);
    consistency.noteWrite("s", stamp);
    return { stamps, value: consistency.cookieFor(visit, "s", nowMs)?.value };
  };
  const { value: old } = claimOf("old");
  assert.deepEqual(claimOf(["new", "old"], old).stamps, [stamp]);
  const { value: renewed } = claimOf(["new", "old"], old);
  assert.deepEqual(claimOf("new", renewed).stamps, [stamp, stamp]);
  assert.deepEqual(claimOf("new", old).stamps, []);
});

test("signatures made directly with the secret are neither accepted nor issued", () => {
  const secret = "also of the sessions";
  const consistency = new Consistency({ consistencySecret: secret });
  const visit = consistency.visit(undefined);
  consistency.noteWrite("s", stamp);
  const { value = "" } = consistency.cookieFor(visit, "s", nowMs) ?? {};
  const [issued = "", , given] = value.split(".");
  // As this was signed once, and as cookies of sessions are.
  for (const text of [`sessioncast companion\ns\n${issued}\n${stamp}`, `s\n${issued}\n${stamp}`]) {
    const signature = createHmac("sha256", secret).update(text).digest("base64url");
    assert.notEqual(signature, given);
    const old = consistency.visit(`sessioncast.at=${issued}.${stamp}.${signature}`);
    assert.deepEqual(consistency.atLeast(old, "s", nowMs), []);
  }
  const own = consistency.visit(`sessioncast.at=${value}`);
  assert.deepEqual(consistency.atLeast(own, "s", nowMs), [stamp]);
});

test("consistency needs a secret and a valid cookie name", () => {
  for (const consistencySecret of [undefined, "", [], ["a", ""]]) {
    assert.throws(() => new Consistency({ consistencySecret }), TypeError);
  }
  const named = (consistencyCookie: string) =>
    new Consistency({ consistencySecret: "s", consistencyCookie });
  assert.throws(() => named("a;b"), TypeError);
  assert.equal(named("at").cookieName, "at");
});

test("the sidecar hides the notes under the prefix that the stores use", () => {
  assert.equal(notePrefix, notePrefix);
});

test("the sidecar checks the owner marks that the stores send", () => {
  assert.equal(ownerMarkPrefix, ownerMarkPrefix);
  assert.equal(guessedMarkText, guessedMarkText);
});
