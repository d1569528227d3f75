/** A store must not keep an answered request in memory by way of its async context. */
import assert from "node:assert/strict";
import { AsyncResource } from "node:async_hooks";
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import express from "express";
import expressSession from "express-session";
import Koa from "koa";
import koaSession from "koa-session";
import { SessioncastStore as ExpressStore } from "../../../src/adapters/express.ts";
import { SessioncastStore as KoaStore } from "../../../src/adapters/koa.ts";
import { serveFake } from "../../support/client/local-server.ts";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import { until } from "../../support/until.ts";

setFlagsFromString("--expose-gc");
const collectGarbage: () => void = runInNewContext("gc");

type Handle = (request: object, session: object) => void;
const apps: Record<string, (socket: string, handle: Handle) => RequestListener> = {
  Express(socket, handle) {
    const store = new ExpressStore({ socket, timeoutMs: 60_000 });
    const sessions = expressSession({
      store,
      secret: "s",
      resave: false,
      saveUninitialized: false,
    });
    return express().use(sessions, (request, response) => {
      handle(request, request.session);
      response.json({});
    });
  },
  Koa(socket, handle) {
    const [app, store] = [new Koa({ keys: ["s"] }), new KoaStore({ socket, timeoutMs: 60_000 })];
    app.use(koaSession({ store }, app)).use((ctx) => {
      handle(ctx.req, ctx.session ?? {});
      ctx.body = {};
    });
    return app.callback();
  },
};

for (const [name, appOf] of Object.entries(apps)) {
  test(`${name}: a resource that a request has begun does not retain that request`, async (t) => {
    const [resources, requests] = [[] as AsyncResource[], [] as WeakRef<object>[]];
    const handle: Handle = (request, session) => {
      Object.assign(session, { user: "ada" });
      resources.push(new AsyncResource("a timer of the app"));
      requests.push(new WeakRef(request));
    };
    const server = createServer(appOf((await serveFake(t)).path, handle)).listen(0, "127.0.0.1");
    await once(server, "listening");
    t.after(() => server.close().closeAllConnections());
    const [jar, { port }] = [new CookieJar(), server.address() as AddressInfo];
    for (let count = 0; count < 6; count++) await jar.visit(`http://127.0.0.1:${port}/`);
    // The first request has loaded no session, and connections remember their last ones.
    await until(() => {
      collectGarbage();
      return requests[2]?.deref() === undefined;
    });
    assert.equal(resources.length, 6);
  });
}
