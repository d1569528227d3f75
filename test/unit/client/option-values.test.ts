import assert from "node:assert/strict";
import { test } from "node:test";
import {
  checkNames,
  choiceOption,
  countOption,
  durationOption,
  sizeOption,
  textOption,
} from "../../../src/client/option-values.ts";
import { warningsOf } from "../../support/client/warnings-of.ts";

const invalid = (message: string) => ({ code: "SESSIONCAST_INVALID", message });

test("a duration may be a number, a numeric string, or have a unit", () => {
  const read = [1_000, "1000", ' "1000" ', "1s", "1.5 minutes", "0", 0, 0.2].map((value) =>
    durationOption("idleMs", value),
  );
  assert.deepEqual(read, [1_000, 1_000, 1_000, 1_000, 90_000, 0, 0, 1]);
});

test("an invalid duration is rejected with the option, the value and the expected form", () => {
  const meant = 'but has to be 0 to 315360000000 milliseconds, or a string such as "30m"';
  const wrong: readonly (readonly [unknown, string])[] = [
    [-1, "-1"],
    ["-1", '"-1"'],
    [Number.NaN, "NaN"],
    [Number.POSITIVE_INFINITY, "Infinity"],
    ["", '""'],
    ["soon", '"soon"'],
    ["9999 weeks", '"9999 weeks"'],
    [null, "null"],
    [true, "true"],
    [10n, "10"],
    [{ secret: "s" }, "an object"],
    [["s"], "an array"],
    [() => 1, "a function"],
    ["x".repeat(90), `"${"x".repeat(79)}…`],
  ];
  for (const [value, shown] of wrong) {
    assert.throws(() => durationOption("idleMs", value), invalid(`idleMs is ${shown}, ${meant}`));
  }
  assert.throws(
    () => durationOption("timeoutMs", 0, { min: 1, max: 10 }),
    invalid('timeoutMs is 0, but has to be 1 to 10 milliseconds, or a string such as "30m"'),
  );
});

test("counts and strings are parsed or rejected in the same way", () => {
  const bounds = { min: 1, max: 1_000 };
  assert.deepEqual(
    [countOption("limit", 5, bounds), countOption("limit", "100", bounds)],
    [5, 100],
  );
  for (const [value, shown] of [
    [0, "0"],
    ["1.5", '"1.5"'],
    ["10 m", '"10 m"'],
  ] as const) {
    const message = `limit is ${shown}, but has to be a whole number from 1 to 1000`;
    assert.throws(() => countOption("limit", value, bounds), invalid(message));
  }
  const sizes = [64, "64", "64 kB", "1.5MB"].map((value) => sizeOption("maxBytes", value));
  assert.deepEqual(sizes, [64, 64, 65_536, 1_572_864]);
  const message =
    'maxBytes is 0, but has to be a number of bytes above 0, or a string such as "64MB"';
  assert.throws(() => sizeOption("maxBytes", 0), invalid(message));
  assert.equal(textOption("prefix", ""), "");
  assert.throws(() => textOption("prefix", 5), invalid("prefix is 5, but has to be a string"));
});

test("an invalid choice warns once, and the default applies", async () => {
  const choices = ["error", "no-session"] as const;
  const warnings = await warningsOf(() => {
    for (const value of ["nosession", "nosession", undefined, "no-session", "error"]) {
      const expected = value === "no-session" ? value : "error";
      assert.equal(choiceOption("onUnavailable", value, choices), expected);
    }
  });
  assert.deepEqual(warnings, [
    'onUnavailable is "nosession", which is invalid and ignored: use "error" or "no-session"',
  ]);
});

test("an unknown option warns once, and the warning suggests the right name", async () => {
  const known = ["socket", "timeoutMs", "idleMs", "prefix"];
  const warnings = await warningsOf(() => {
    const options = { ttl: 60, socketPath: "/s", timeout: 5, idle: 5, Prefix: "a", colour: "red" };
    for (let time = 0; time < 2; time++) checkNames("open()", options, known);
    checkNames("open()", { socket: "/s", idleMs: undefined, unknown: undefined }, known);
    checkNames("open()", Object("/run/s.sock").valueOf(), known);
  });
  assert.deepEqual(warnings, [
    'open() has no option "ttl": use idleMs, such as 60000 or "1m"',
    'open() has no option "socketPath": use socket',
    'open() has no option "timeout": use timeoutMs, such as 60000 or "1m"',
    'open() has no option "idle": use idleMs, such as 60000 or "1m"',
    'open() has no option "Prefix": use prefix',
    'open() has no option "colour": valid options are socket, timeoutMs, idleMs, prefix',
    "open() takes its options in an object; a string is ignored",
  ]);
});
