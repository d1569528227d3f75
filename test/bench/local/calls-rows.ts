import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { createCookie } from "react-router";
import { sessioncastStorage } from "../../../src/adapters/better-auth.ts";
import { SessioncastStore as ExpressStore } from "../../../src/adapters/express.ts";
import { SessioncastStore as FastifyStore } from "../../../src/adapters/fastify.ts";
import { SessioncastStore as KoaStore } from "../../../src/adapters/koa.ts";
import { SessioncastStorage } from "../../../src/adapters/react-router.ts";
import { sessioncastDriver } from "../../../src/adapters/unstorage.ts";
import { SessioncastStore as WebStore } from "../../../src/adapters/web.ts";
import type { Client, ListOptions } from "../../../src/client/connect.ts";
import { pipelined } from "../measure.ts";

export type Values = Record<string, unknown>;
/** One call. `turn` differs each time, so that a save has something to change. */
export type Call = (turn: number) => Promise<unknown>;
/** Stores one user's session with these values, and returns that user's call. */
type SessionRow = (client: Client, values: Values) => Promise<Call>;

const newId = () => randomBytes(16).toString("hex");
const cookie = { originalMaxAge: 1_800_000, expires: new Date(Date.now() + 1_800_000), path: "/" };

async function stored(client: Client, values: Values): Promise<string> {
  const id = newId();
  await client.create(id, values, { ack: "all" });
  return id;
}

/** A row whose call gets the id of a stored session. */
function onSession(
  call: (client: Client, id: string, turn: number, values: Values) => Promise<unknown>,
): SessionRow {
  return async (client, values) => {
    const id = await stored(client, values);
    return (turn) => call(client, id, turn, values);
  };
}

/** A request to a store that has `get` and `set`. Without a change, it ends with a touch if the store has one. */
function request(Store: typeof ExpressStore | typeof FastifyStore, changes: boolean): SessionRow {
  return async (client, values) => {
    const [store, id] = [new Store({ client }), newId()];
    await store.set(id, { cookie, ...values });
    return async (turn) => {
      const session = await (store as ExpressStore).get(id);
      if (changes) session.turn = turn;
      await (!changes && "touch" in store ? store.touch(id, session) : store.set(id, session));
    };
  };
}

function webRequest(
  act: (session: Awaited<ReturnType<WebStore["open"]>>, turn: number) => unknown,
): SessionRow {
  return async (client, values) => {
    const store = new WebStore({ prefix: "", client, owner: (data) => data.userId });
    const jar = new Map<string, string>();
    const open = () =>
      store.open({ get: (name) => jar.get(name), set: (name, value) => jar.set(name, value) });
    await (await open()).login({ userId: newId(), ...values });
    return async (turn) => {
      const session = await open();
      assert.ok(session.id);
      await act(session, turn);
    };
  };
}

/** The calls whose work grows with the content of one session. */
export const sessionRows: Readonly<Record<string, SessionRow>> = {
  get: onSession((client, id) => client.get(id)),
  set: onSession((client, id, turn, values) => client.set(id, { ...values, turn })),
  patch: onSession((client, id, turn) => client.patch(id, { set: { turn } })),
  "get, patch with ifStamp": onSession(async (client, id, turn) =>
    client.patch(id, { set: { turn }, ifStamp: (await client.get(id))?.stamp ?? "" }),
  ),
  touch: onSession((client, id) => client.touch(id)),
  increment: onSession((client, id) => client.increment(id, "count")),
  "create, destroy": async (client, values) => async () =>
    client.destroy(await stored(client, values)),
  "create, take": async (client, values) => async () => client.take(await stored(client, values)),
  "rotate twice": onSession(async (client, id) => {
    const other = newId();
    await client.rotate(id, other);
    await client.rotate(other, id);
  }),
  "issue, revoke": async (client, values) => async () =>
    client.revoke(await client.issue(values, "1h", { owner: newId() })),
  verify: async (client, values) => {
    const token = await client.issue(values, "1h");
    return () => client.verify(token);
  },
  renew: async (client, values) => {
    let token: string | undefined = await client.issue(values, "1h");
    return async () => (token = await client.renew(token ?? "", "1h", { graceMs: 0 }));
  },
  "Express, read": request(ExpressStore, false),
  "Express, save": request(ExpressStore, true),
  "Fastify, read": request(FastifyStore, false),
  "Fastify, save": request(FastifyStore, true),
  "Koa, save": async (client, values) => {
    const [store, id] = [new KoaStore({ client }), newId()];
    await store.set(id, values);
    return async (turn) => {
      const options = { ctx: { headers: {} } };
      await store.set(id, { ...(await store.get(id, 0, options)), turn }, undefined, options);
    };
  },
  "web, read": webRequest(() => {}),
  "web, save": webRequest((session, turn) => {
    session.data.turn = turn;
    return session.save();
  }),
  "web, login": webRequest((session, turn) => session.login({ turn })),
  "React Router, save": async (client, values) => {
    const storage = new SessioncastStorage({ prefix: "", client, cookie: createCookie("sid") });
    const first = await storage.getSession();
    for (const [name, value] of Object.entries(values)) first.set(name, value);
    const header = await storage.commitSession(first);
    return async (turn) => {
      const session = await storage.getSession(header);
      session.set("turn", turn);
      await storage.commitSession(session);
    };
  },
  "unstorage, read and save": async (client, values) => {
    const [driver, key, text] = [sessioncastDriver({ client }), newId(), JSON.stringify(values)];
    return async (turn) => {
      await driver.getItem(key);
      await driver.setItem(key, text + turn);
    };
  },
  "Better Auth, read and save": async (client, values) => {
    const [storage, token] = [sessioncastStorage({ client }), newId()];
    const text = JSON.stringify({ session: { token, userId: token }, user: values });
    return async (turn) => {
      await storage.get(token);
      await storage.set(token, text, 1_800 + (turn % 2) * 600);
    };
  },
};

/** The sessions of one user, Ada, in a store with a prefix of its own. */
export interface Group {
  readonly client: Client;
  readonly prefix: string;
  readonly owner: string;
  readonly count: number;
}

export async function newGroup(client: Client, count: number): Promise<Group> {
  const prefix = `${newId()}:`;
  const owner = `${prefix}:ada`;
  await pipelined(count, 64, () =>
    client.create(prefix + newId(), { cookie, value: "v" }, { owner, ack: "all" }),
  );
  return { client, prefix, owner, count };
}

async function listAll(client: Client, query: ListOptions): Promise<void> {
  let { cursor } = await client.list(query);
  while (cursor !== undefined) ({ cursor } = await client.list({ ...query, cursor }));
}

async function inStore(
  client: Client,
  prefix: string,
  act: (store: ExpressStore) => Promise<unknown>,
): Promise<void> {
  const store = new ExpressStore({ client, prefix });
  await act(store);
  await store.close();
}

/** The calls whose work may grow with the sessions of one user or prefix, but not with those of others. */
export const groupRows: Readonly<Record<string, (group: Group) => Promise<unknown>>> = {
  count: ({ client }) => client.count(),
  stats: ({ client }) => client.stats(),
  withLock: ({ client, prefix }) => client.withLock(prefix, () => {}),
  "watch, close": async ({ client, prefix }) => (await client.watch({ prefix }, () => {})).close(),
  "list by prefix": ({ client, prefix }) => listAll(client, { prefix }),
  "list by owner": ({ client, owner }) => listAll(client, { owner }),
  "one more session of the user": async ({ client, prefix, owner }) => {
    await client.create(prefix, {}, { owner, ack: "all" });
    await client.destroy(prefix);
  },
  "Express, length": ({ client, prefix }) => inStore(client, prefix, (store) => store.length()),
  "Express, all": ({ client, prefix }) => inStore(client, prefix, (store) => store.all()),
  "unstorage, getKeys": ({ client, prefix }) => sessioncastDriver({ client, prefix }).getKeys(),
  "unstorage, getKeys of an empty base": ({ client, prefix }) =>
    sessioncastDriver({ client, prefix }).getKeys("other:"),
  "Better Auth, a user's list": ({ client, prefix }) =>
    sessioncastStorage({ client, prefix }).get("active-sessions-ada"),
  "create all, destroyAll": async ({ client, count }) =>
    client.destroyAll({ owner: (await newGroup(client, count)).owner }),
  "create all, Express' clear": async ({ client, count }) =>
    inStore(client, (await newGroup(client, count)).prefix, (store) => store.clear()),
  "create all, unstorage's clear": async ({ client, count }) =>
    sessioncastDriver({ client, prefix: (await newGroup(client, count)).prefix }).clear(),
};
