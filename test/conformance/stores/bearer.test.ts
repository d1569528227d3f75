/** The middleware for tokens, in the frameworks themselves and over HTTP. */
import assert from "node:assert/strict";
import type { AddressInfo } from "node:net";
import { type TestContext, test } from "node:test";
import express from "express";
import fastify from "fastify";
import Koa from "koa";
import {
  type Authorized,
  type BearerOptions,
  expressBearer,
  fastifyBearer,
  koaBearer,
} from "../../../src/adapters/bearer.ts";
import { type Client, connect } from "../../../src/client/connect.ts";
import { serveFake } from "../../support/client/local-server.ts";

type User = { readonly user: string };
type Serve = (t: TestContext, client: Client, options?: BearerOptions) => Promise<string>;

/** Each answers with the user whose token came. */
const frameworks: Readonly<Record<string, Serve>> = {
  async express(t, client, options) {
    const app = express();
    app.set("env", "test");
    app.use(expressBearer(client, options));
    app.get("/", (request: express.Request & Authorized<User>, response) => {
      response.send(request.token?.attributes.user);
    });
    const server = app.listen(0, "127.0.0.1");
    t.after(() => server.close());
    await new Promise((resolve) => server.once("listening", resolve));
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  },
  async fastify(t, client, options) {
    const app = fastify();
    app.addHook("onRequest", fastifyBearer(client, options));
    app.get("/", async (request) => (request as Authorized<User>).token?.attributes.user);
    t.after(() => app.close());
    return app.listen({ port: 0, host: "127.0.0.1" });
  },
  async koa(t, client, options) {
    const app = new Koa();
    app.silent = true;
    app.use(koaBearer(client, options));
    app.use((ctx) => {
      ctx.body = (ctx.state as Authorized<User>).token?.attributes.user;
    });
    const server = app.listen(0, "127.0.0.1");
    t.after(() => server.close());
    await new Promise((resolve) => server.once("listening", resolve));
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  },
};

for (const [name, serve] of Object.entries(frameworks)) {
  test(`${name}: a request with a token passes, and others get instructions [slow]`, async (t) => {
    const { path, server } = await serveFake(t);
    const client = await connect({ socket: path, timeoutMs: 60_000 });
    t.after(() => client.close());
    const url = await serve(t, client, { realm: "shop" });
    const ask = async (authorization?: string) => {
      const headers = { connection: "close", ...(authorization && { authorization }) };
      const response = await fetch(url, { headers });
      const challenge = response.headers.get("www-authenticate");
      return { status: response.status, challenge, text: await response.text() };
    };
    const refused = async (authorization: string | undefined, status: number, error: string) => {
      const { text: _text, ...answer } = await ask(authorization);
      assert.deepEqual(answer, { status, challenge: `Bearer realm="shop"${error}` }, authorization);
    };
    const token = await client.issue({ user: "ada" }, "1h");
    for (const scheme of ["Bearer", "bearer"]) {
      assert.deepEqual(await ask(`${scheme} ${token}`), {
        status: 200,
        challenge: null,
        text: "ada",
      });
    }
    await refused(undefined, 401, "");
    await refused("Basic YWRhOmFkYQ==", 401, "");
    for (const malformed of ["Bearer", "Bearer a b", 'Bearer "a"', `Bearer ${token}, Basic x`]) {
      await refused(malformed, 400, ', error="invalid_request"');
    }
    await refused(`Bearer ${token}x`, 401, ', error="invalid_token"');
    await client.revoke(token);
    await refused(`Bearer ${token}`, 401, ', error="invalid_token"');
    await server.close();
    const { status, challenge } = await ask(`Bearer ${token}`);
    assert.deepEqual([status, challenge], [503, null]);
  });
}

test("a misconfigured middleware is refused at creation", async (t) => {
  const { path } = await serveFake(t);
  const client = await connect({ socket: path, timeoutMs: 60_000 });
  t.after(() => client.close());
  for (const make of [expressBearer, fastifyBearer, koaBearer]) {
    assert.throws(
      () => make({ client } as never),
      /^SessioncastError: the first argument is an obj/,
    );
    assert.throws(() => make(client, { realm: 'a"b' }), /^SessioncastError: realm is "a\\"b", but/);
  }
});
