import assert from "node:assert/strict";
import { once } from "node:events";
import http from "node:http";
import { connect, constants, createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { OpenLogins } from "../../../src/adapters/login/open-logins.ts";

test("a login that is cancelled over HTTP/2 is no longer open", async (t) => {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const browser = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  t.after(() => browser.close(() => server.close()));
  const [request, logins] = [browser.request(), new OpenLogins()];
  const [, response] = await once(server, "request");
  for (const each of [response, response.stream]) logins.add("old", each);
  assert.equal(logins.has("old"), true);
  request.close(constants.NGHTTP2_CANCEL);
  await once(response, "close");
  response.end();
  assert.equal(logins.has("old"), false);
});

test("a login whose HTTP/1.1 connection is lost is no longer open", async (t) => {
  const server = http.createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close());
  const request = http.get(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  const [[, response], logins] = [await once(server, "request"), new OpenLogins()];
  logins.add("old", response);
  assert.equal(logins.has("old"), true);
  await Promise.all([once(request.destroy(), "error"), once(response, "close")]);
  assert.equal(logins.has("old"), false);
});
