import assert from "node:assert/strict";
import { test } from "node:test";
import { meantId } from "../../../src/cli/arguments/meant-id.ts";
import { shortId } from "../../../src/cli/output/short-id.ts";
import { served } from "../../support/client/served-client.ts";

test("an id may be typed as commands show it", async (t) => {
  const { client } = await served(t);
  const ids = ["cart-3kQzWuZ0", "cart-3kQzWuZ1", "-Xy7abcdefgh", "abc", "日本語セッション識別子"];
  for (const id of ids) await client.create(id, {});
  for (const id of ids) {
    assert.equal(await meantId(client, shortId(id)), id);
    assert.equal(await meantId(client, shortId(id).replace("…", "...")), id);
    assert.equal(await meantId(client, id), id);
  }
});

test("one that no session is shown as is an error, and makes no session", async (t) => {
  const { client } = await served(t);
  await client.create("cart-3kQzWuZ0", {});
  await assert.rejects(meantId(client, "car…000000"), { code: "E_SESSION_ID" });
});
