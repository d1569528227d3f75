import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { connect } from "../../../../src/client/connect.ts";
import { ErrorCode, Verb } from "../../../../src/local/protocol/messages.ts";
import { inCheckout } from "../../../support/checkout.ts";
import { haveConversation } from "../../../support/client/conversation.ts";
import { serveFake } from "../../../support/client/local-server.ts";
import { limits } from "../../../support/limits.ts";

/** Where its lines break does not matter here, except in the conversation. */
const page = readFileSync(inCheckout("src/local/protocol/PROTOCOL.md"), "utf8");
const words = page.replaceAll(/\s+/g, " ");

test("the example exchange on the protocol page matches the server", async (t) => {
  await haveConversation(t, page);
});

test("the protocol page names every verb, every code and the right limits", () => {
  for (const [name, number] of Object.entries(Verb)) {
    assert.match(page, new RegExp(`^\\| ${number} +\\| ${name} +\\|`, "m"));
  }
  for (const code of Object.values(ErrorCode)) assert.ok(words.includes(code));
  const spaced = limits.localFrameBytesMax.toLocaleString("en").replaceAll(",", " ");
  assert.ok(words.includes(`at most ${spaced} bytes`));
  assert.ok(words.includes(`1 to ${limits.sessionIdBytesMax} bytes`));
  assert.ok(words.includes(`at most ${limits.attributesPerSessionMax}`));
  assert.ok(words.includes(`\`limit\` is 1 to ${limits.listPageMax}`));
  assert.ok(words.includes(`${limits.localUnsentBytesMax / 1_048_576} MiB`));
  assert.ok(words.includes(`${limits.localStalledMsMax / 1_000} seconds`));
});

/** The page on tokens is for clients in other languages, which have to do as this one does. */
const tokensPage = readFileSync(inCheckout("src/local/protocol/TOKENS.md"), "utf8");
const examples = [...tokensPage.matchAll(/^\| `(sct_\S+)` \| `(token:\S+)` \|$/gm)];

test("the example exchange on the tokens page matches the server", async (t) => {
  await haveConversation(t, tokensPage);
});

test("the client accepts a token built as the tokens page describes", async (t) => {
  const { path, service } = await serveFake(t);
  const client = await connect({ socket: path, timeoutMs: 60_000 });
  t.after(() => client.close());
  assert.equal(examples.length, 2);
  for (const [, token = "", id = ""] of examples) {
    service.create(id, [], { idleMs: 0, absoluteMs: 0 });
    assert.equal((await client.verify(token))?.id, id);
  }
  const pattern = /by `(sct_[^`]+)`/.exec(tokensPage)?.[1] ?? "";
  assert.match(await client.issue({}, "1h"), new RegExp(`^${pattern}$`));
  assert.ok(tokensPage.includes(`once more after ${limits.tokenArrivalMs} ms`));
});

const skip = process.platform !== "linux" && "sha256sum is a thing of Linux";
test("the command on the tokens page prints the id", { skip }, () => {
  const [, command = ""] = /```sh\n([^`]+)```/.exec(tokensPage) ?? [];
  for (const [, token, id = ""] of examples) {
    const printed = execFileSync("sh", ["-c", command], { env: { ...process.env, token } });
    assert.equal(`token:${printed.toString().split(" ")[0]}`, id);
  }
});
