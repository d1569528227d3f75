import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { connect } from "../../../src/client/connect.ts";
import { socketPathFor } from "../../support/client/local-server.ts";

test("an app that finds no sidecar is told what to do", async (t) => {
  const socket = socketPathFor(t);
  const options = { socket, timeoutMs: 60_000 };
  await assert.rejects(connect(options), /answers at \S+\. Run sessioncast start, .*_SOCKET/);
  if (process.platform !== "linux") return;
  // Linux refuses a connection to a plain file as it does to the socket of a dead process.
  writeFileSync(socket, "");
  await assert.rejects(connect(options), /answers at \S+\. It has exited: .*start it again/);
});
