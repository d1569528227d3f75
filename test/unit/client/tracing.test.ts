import assert from "node:assert/strict";
import { tracingChannel } from "node:diagnostics_channel";
import { type TestContext, test } from "node:test";
import { inspect } from "node:util";
import { connect, createClient } from "../../../src/client/connect.ts";
import { serveFake, socketPathFor } from "../../support/client/local-server.ts";

interface Message {
  operation: string;
  error?: { code: string };
}

/** Returns the messages of the requests that have ended. */
function subscribe(t: TestContext): Message[] {
  const ended: Message[] = [];
  const asyncEnd = (message: unknown) => void ended.push(message as Message);
  const { asyncEnd: channel } = tracingChannel("sessioncast:request");
  channel.subscribe(asyncEnd);
  t.after(() => channel.unsubscribe(asyncEnd));
  return ended;
}

test("each request is published by its name, without an id, a token or a value", async (t) => {
  const client = await connect({ socket: (await serveFake(t)).path, timeoutMs: 60_000 });
  t.after(() => client.close());
  const ended = subscribe(t);
  await client.create("secret-1", { secret: "secret" }, { owner: "secret" });
  await assert.rejects(client.create("secret-1", { secret: "secret" }));
  await client.set("secret-2", { secret: "secret" });
  await client.patch("secret-1", { set: { secret: "secret 2" } });
  await client.touch("secret-1");
  await client.rotate("secret-1", "secret-3");
  assert.deepEqual((await client.get("secret-3"))?.attributes, { secret: "secret 2" });
  assert.equal(await client.increment("secret-4", "secret"), 1);
  await client.take("secret-4");
  await client.withLock("secret", () => "secret");
  await client.list({ owner: "secret" });
  await client.destroy("secret-2");
  await client.destroyAll({ owner: "secret" });
  await client.verify(await client.issue({ secret: "secret" }, "1m"));
  await client.count();
  await client.ping();
  assert.equal(
    ended.map(({ operation }) => operation).join(" "),
    "create create set patch touch rotate get increment take lock lock list destroy destroyAll " +
      "create get count ping",
  );
  assert.equal(ended[1]?.error?.code, "SESSIONCAST_CONFLICT");
  assert.doesNotMatch(inspect(ended, { depth: null }), /secret|sct_|token:/);
});

test("a request that fails is published with the error of its caller", async (t) => {
  const client = createClient({ socket: socketPathFor(t) });
  t.after(() => client.close());
  const ended = subscribe(t);
  await assert.rejects(client.get("id"), (error) => error === ended[0]?.error);
  assert.equal(ended[0]?.error?.code, "SESSIONCAST_UNAVAILABLE");
});
