/** Better Auth in production, where its rate limit is on and counts with a Lua script. */
import { strict as assert } from "node:assert";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import { freeTcpPort } from "../../support/processes/free-port.ts";
import { buildNode, built } from "./app-builds.ts";
import { appTest, type Server } from "./app-site.ts";
import { redisStorageModule } from "./better-auth-storage.ts";

const folder = join(built, "better-auth");

const prepare = () => buildNode("better-auth");

/** A browser at an address of its own, whose requests go to the servers in turn. */
function browser(ports: readonly number[], host: number, jar = new CookieJar()) {
  const headers = {
    origin: "http://shop.test",
    "content-type": "application/json",
    "x-forwarded-for": `192.0.2.${host}`,
  };
  let turn = 0;
  const ask = (path: string, body?: object) => {
    const url = `http://127.0.0.1:${ports[turn++ % ports.length]}/api/auth/${path}`;
    return jar.visit(url, { headers, ...(body && { method: "POST", body: JSON.stringify(body) }) });
  };
  const name = async (): Promise<string | undefined> => {
    const { status, body } = await ask("get-session");
    assert.equal(status, 200);
    return (body as { user: { name: string } } | null)?.user.name;
  };
  return { jar, ask, namesOnBoth: async () => [await name(), await name()] };
}

appTest("Better Auth", "socket", prepare, async (site) => {
  const ports = [await freeTcpPort(), await freeTcpPort()];
  const argv = site.servers.map((server) => {
    const file = join(folder, `storage-${server.index}.mjs`);
    writeFileSync(file, redisStorageModule(server));
    return `${ports[server.index]}=${file}`;
  });
  const app = join(folder, "app.mjs");
  const command = [process.execPath, app, ...argv];
  await site.start(site.servers[0] as Server, ports[1] as number, command, {
    NODE_ENV: "production",
  });

  const users = [1, 2, 3, 4, 5].map((host) => ({
    account: { name: `user-${host}`, email: `user-${host}@shop.test`, password: "long enough" },
    laptop: browser(ports, host),
    phone: browser(ports, host),
  }));
  for (const { account, laptop, phone } of users) {
    assert.equal((await laptop.ask("sign-up/email", account)).status, 200);
    assert.deepEqual(await laptop.namesOnBoth(), [account.name, account.name]);
    assert.equal((await phone.ask("sign-in/email", account)).status, 200);
  }
  const stranger = browser(ports, 99);
  const guess = async () => {
    const account = { email: "user-1@shop.test", password: "a wrong guess" };
    return (await stranger.ask("sign-in/email", account)).status;
  };
  assert.deepEqual([await guess(), await guess()], [401, 401]);

  await site.restart();
  const guesses = await Promise.all([guess(), guess(), guess(), guess()]);
  assert.deepEqual(guesses.sort(), [401, 429, 429, 429], "both servers count as one");
  for (const [index, { account, laptop, phone }] of users.entries()) {
    assert.deepEqual(await phone.namesOnBoth(), [account.name, account.name]);
    assert.equal(((await laptop.ask("list-sessions")).body as unknown[]).length, 2);
    await laptop.ask("revoke-other-sessions", {});
    assert.deepEqual(await phone.namesOnBoth(), [undefined, undefined]);
    const thief = browser(ports, 100 + index, laptop.jar.copy());
    assert.deepEqual(await thief.namesOnBoth(), [account.name, account.name]);
    await laptop.ask("sign-out", {});
    assert.deepEqual(await thief.namesOnBoth(), [undefined, undefined]);
  }
});
