import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import { pack } from "msgpackr";
import { AssertionError } from "../../../src/base/assert.ts";
import { traceOf } from "../../../src/base/error-trace.ts";
import { unpackValue } from "../../../src/client/values.ts";

const secret = "3kQzSecretOfASession";

function thrownBy(work: () => unknown): Error {
  try {
    work();
  } catch (error) {
    if (error instanceof Error) return error;
  }
  throw new Error("it was to throw");
}

test("a trace has the error's type and stack frames, but not its message", () => {
  const errors = [
    thrownBy(() => JSON.parse(secret)),
    thrownBy(() => BigInt(secret)),
    thrownBy(() => Buffer.from(secret as unknown as string, secret as BufferEncoding)),
    new TypeError(secret),
    new RangeError(`first line\n    at ${secret} (file:///a.js:1:2)\n${secret}`),
    Object.assign(new Error("E"), { code: secret, syscall: secret, name: `${secret} ` }),
    new Error("outer", { cause: new Error(secret) }),
    new Error(""),
  ];
  for (const error of errors) {
    const trace = traceOf(error);
    assert.doesNotMatch(trace, /3kQz|first line/);
    assert.match(
      trace,
      /^\w*Error( [A-Z_]+)?\n( {4}at .*\n)*? {4}at .*error-trace\.test\.ts:\d+:\d+/,
    );
  }
});

test("a trace omits the stack frames if the message was replaced later", () => {
  const error = new Error(secret);
  // The text is made when it is read for the first time.
  assert.match(error.stack ?? "", /3kQz/);
  error.message = "exchanged";
  assert.equal(traceOf(error), "Error");
});

test("an error never quotes undecodable data, even in its cause", () => {
  const bytes = Buffer.concat([pack({ card: secret }), Buffer.from([0])]);
  const error = thrownBy(() => unpackValue("a", bytes, 0, bytes.length));
  assert.equal(error.name, "SessioncastError");
  assert.doesNotMatch(inspect(error, { depth: 9, showHidden: true }), /3kQz/);
});

test("a trace includes the error code, the system call and an assertion's rule", () => {
  const error = Object.assign(new Error("open /a"), { code: "ENOENT", syscall: "open" });
  assert.match(traceOf(error), /^Error ENOENT open\n/);
  const rule = traceOf(new AssertionError("a record is there"));
  assert.match(rule, /^AssertionError: broken invariant: a record is there\n/);
});

test("a thrown non-error is reported by its type", () => {
  assert.equal(traceOf(secret), "a string was thrown");
  assert.equal(traceOf(undefined), "a undefined was thrown");
});
