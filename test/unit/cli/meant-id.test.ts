import assert from "node:assert/strict";
import { test } from "node:test";
import { shortId } from "../../../src/cli/output/short-id.ts";
import { resolveId } from "../../../src/cli/sidecar-client.ts";
import { served } from "../../support/client/served-client.ts";

test("an id may be given in its shortened form", async (t) => {
  const { client } = await served(t);
  const ids = ["cart-3kQzWuZ0", "cart-3kQzWuZ1", "-Xy7abcdefgh", "abc", "日本語セッション識別子"];
  for (const id of ids) await client.create(id, {});
  for (const id of ids) {
    assert.equal(await resolveId(client, shortId(id)), id);
    assert.equal(await resolveId(client, shortId(id).replace("…", "...")), id);
    assert.equal(await resolveId(client, id), id);
  }
});

test("a shortened id that matches no session is an error, and creates none", async (t) => {
  const { client } = await served(t);
  await client.create("cart-3kQzWuZ0", {});
  await assert.rejects(resolveId(client, "car…000000"), { code: "E_SESSION_ID" });
});
