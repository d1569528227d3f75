import assert from "node:assert/strict";
import { resolve } from "node:path";
import { test } from "node:test";
import { unavailable } from "../../../src/client/errors.ts";
import { connectFailure } from "../../../src/local/socket/connect-failure.ts";
import { isHeldWithoutAnswer } from "../../../src/monitor/remedies.ts";

test("a default socket that accepts and does not greet is taken for one that systemd holds", () => {
  const isHeld = (code?: string, path = "/run/sessioncast/sessioncast.sock") => {
    const cause = code === undefined ? undefined : Object.assign(new Error(code), { code });
    const error = unavailable(connectFailure(path, code), cause);
    return isHeldWithoutAnswer(error, resolve("config/sessioncast.socket"));
  };
  assert.deepEqual([isHeld(), isHeld("EPIPE"), isHeld("ECONNRESET")], [true, true, true]);
  assert.deepEqual([isHeld("ENOENT"), isHeld(undefined, "/srv/own.sock")], [false, false]);
});
