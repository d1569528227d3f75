/** What `get` shows of the entries that the real Better Auth writes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { sessioncastStorage } from "../../../src/adapters/better-auth.ts";
import { withoutTokens } from "../../../src/cli/output/hidden-tokens.ts";
import { shortId } from "../../../src/cli/output/short-id.ts";
import { served } from "../../support/client/served-client.ts";
import { accountOf, betterAuthApp } from "../../support/frameworks/whole-session-sites.ts";
import { runCommand } from "../../support/processes/command-line.ts";

const [link, longLink, code] = ["reset-password:s3cr3t", `s3cr3t${"x".repeat(300)}`, "c0de42"];

for (const prefix of ["better-auth:", "shop", ""]) {
  test(`no entry shows a token or a code, with the prefix "${prefix}"`, async (t) => {
    const { client } = await served(t);
    const auth = betterAuthApp()(sessioncastStorage({ client, prefix }));
    const { token } = await auth.api.signUpEmail({ body: accountOf("ada") });
    const { internalAdapter } = await auth.$context;
    const expiresAt = new Date(Date.now() + 3_600_000);
    for (const identifier of [link, longLink]) {
      await internalAdapter.createVerificationValue({ identifier, value: code, expiresAt });
    }
    const shown: string[] = [];
    for (const { id } of (await client.list()).sessions) {
      const { attributes = {} } = (await client.get(id)) ?? {};
      const secrets = new RegExp(`${token}|s3cr3t|${code}`);
      assert.match(JSON.stringify(attributes), secrets);
      shown.push(JSON.stringify(withoutTokens(id, attributes)));
      assert.doesNotMatch(shown.at(-1) ?? "", secrets);
    }
    assert.equal(shown.length, 4);
    // The session and the user's list name it as the other commands take it.
    assert.equal(shown.filter((text) => text.includes(shortId(prefix + token))).length, 2);
    assert.match(shown.join(), /ada@example\.test/);
  });
}

test("get shows a token only with --full, as text and as JSON", async (t) => {
  const { client, path } = await served(t);
  const auth = betterAuthApp()(sessioncastStorage({ client }));
  const { token } = await auth.api.signUpEmail({ body: accountOf("ada") });
  const get = async (...words: string[]) =>
    (await runCommand(["get", `better-auth:${token}`, "--socket", path, ...words])).stdout;
  const sessionIn = (json: string) => JSON.parse(JSON.parse(json).attributes.value).session;
  assert.match(await get(), new RegExp(`^(?!.*${token}).*ada@example`, "s"));
  assert.equal(sessionIn(await get("--json")).token, shortId(`better-auth:${token}`));
  assert.equal(sessionIn(await get("--json", "--full")).token, token);
  assert.match(await get("--full"), new RegExp(`value .*${token}`));
});

test("values of other programs are shown unchanged", () => {
  const values = ['{"session": {"token": "t"}}', '[{"token": "t"}]', '{"identifier": "i"}', "null"];
  for (const value of [...values, "{", 1]) {
    assert.deepEqual(withoutTokens("cart-1", { value }), { value });
  }
});
