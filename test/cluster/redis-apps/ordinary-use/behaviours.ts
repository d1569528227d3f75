/** What a site does on an ordinary day, with any store. */
import { strict as assert } from "node:assert";
import { PassThrough, Readable } from "node:stream";
import { setTimeout as pause } from "node:timers/promises";
import { Visitor } from "../visitor.ts";
import { logIn, type RunningShop } from "./running-shop.ts";

/** The first outlasts nginx's default timeout, and the second those of the guides' clients. */
const longRequestMs = process.env.TEST_LONG === "1" ? 63_000 : 8_000;

/** These work with every store. */
export const behaviours: Record<string, (shop: RunningShop) => Promise<void>> = {
  async "a page without a session"({ front }) {
    const page = await new Visitor([front]).visit("/");
    assert.deepEqual(page, { status: 200, text: "welcome", cookies: [] });
  },
  async "a large upload"({ front }) {
    const visitor = await logIn([front]);
    const headers = { "content-type": "application/octet-stream" };
    const body = Buffer.alloc(1_500_000);
    const { status, text } = await visitor.send("/upload", { method: "POST", headers, body });
    assert.deepEqual([status, text], [200, "1500000"]);
  },
  async "slow clients"({ front, bystander }) {
    const { jar } = await logIn([front]);
    const headers = { "content-type": "application/octet-stream" };
    // A body in chunks has no length. There are more of them than both servers have workers.
    const bodies = Array.from({ length: 12 }, () => new PassThrough());
    const uploads = bodies.map((body) => {
      body.write("12345");
      const init = { method: "POST", headers, body: Readable.toWeb(body), duplex: "half" };
      return new Visitor([front], jar).send("/upload", init as RequestInit);
    });
    await bystander.isServedBy([front, front, front, front]);
    for (const body of bodies) body.end("67890");
    for (const { status, text } of await Promise.all(uploads))
      assert.deepEqual([status, text], [200, "10"]);
  },
  async "an exception"({ front }) {
    const visitor = await logIn([front]);
    assert.equal(await visitor.read("/throw"), 500, "a 503 would run the page again");
    assert.equal(await visitor.read("/me"), "ada");
  },
  async "a long request"({ site, front, ports, stack, bystander }) {
    const visitor = await logIn([front]);
    const finish = await site.gate.hold(() => visitor.read("/put?key=export&wait=1"));
    const waiting = stack.locks && visitor.read("/put?key=cart");
    // A page waits for a server whose only worker is busy, with any store.
    const servers = stack.workers === 1 ? ports.map((port) => [port]) : [ports];
    const pages = servers.map((each) => bystander.isServedBy(each));
    await Promise.race(pages);
    await pause(longRequestMs);
    assert.equal(await finish(), "ada");
    await Promise.all(pages);
    assert.equal(await visitor.read("/get?key=export"), "saved");
    if (!waiting) return;
    assert.deepEqual([await waiting, await visitor.read("/get?key=cart")], ["ada", "saved"]);
  },
};

export async function cacheLargeValue({ front }: RunningShop): Promise<void> {
  assert.equal(await new Visitor([front]).read("/cache"), "2000000");
}

/** Each returns whether nothing was lost. Some default stores lose these races too. */
export const races: Record<string, (shop: RunningShop) => Promise<boolean>> = {
  async "a poll that spans a login"(shop) {
    const visitor = await openLoginForm(shop);
    const poll = await overlap(shop, visitor, "/me?wait=1", ["/login?user=ada"]);
    assert.match(`${poll}`, shop.stack.refusesOldId ? /^500$/ : /^(ada|nobody)$/);
    return await shows(visitor, "/me", "ada", "nobody");
  },
  async "a poll that a login overtakes"(shop) {
    const visitor = await openLoginForm(shop);
    const poll = new Visitor(shop.ports, visitor.jar.copy());
    assert.equal(await visitor.read("/login?user=ada"), "ada");
    const { status, cookies } = await poll.visit("/me");
    assert.equal(status, 200);
    for (const [name = ""] of cookies.map((cookie) => cookie.split("="))) {
      visitor.jar.put(name, poll.jar.value(name) ?? "");
    }
    return await shows(visitor, "/me", "ada", "nobody");
  },
  async "a poll that spans a save"(shop) {
    const visitor = await logIn(shop.ports);
    assert.equal(await overlap(shop, visitor, "/me?wait=1", ["/put?key=cart"]), "ada");
    return await shows(visitor, "/get?key=cart", "saved", "missing");
  },
  async "parallel saves"(shop) {
    const visitor = await logIn(shop.ports);
    const keys = ["a", "b", "c", "d"];
    const saves = keys.map((key) => `/put?key=${key}`);
    assert.equal(await overlap(shop, visitor, "/put?key=slow&wait=1", saves), "ada");
    for (const key of ["slow", ...keys]) {
      if (!(await shows(visitor, `/get?key=${key}`, "saved", "missing"))) return false;
    }
    return true;
  },
};

async function openLoginForm({ ports }: RunningShop): Promise<Visitor> {
  const visitor = new Visitor(ports);
  assert.equal(await visitor.read("/put?key=token"), "nobody");
  return visitor;
}

/** Sends the quick requests after the slow one has loaded the session, and returns the slow one's page. */
async function overlap(
  { site, stack, ports, bystander }: RunningShop,
  visitor: Visitor,
  slow: string,
  quick: readonly string[],
): Promise<string | number> {
  const free = stack.workers === 1 ? ports.slice(1) : ports.toReversed();
  const finish = await site.gate.hold(() => new Visitor(ports, visitor.jar).read(slow));
  await bystander.isServedBy(free);
  const tabs = new Visitor(free, visitor.jar);
  const pages = Promise.all(quick.map((path) => tabs.read(path)));
  if (!stack.locks) await pages;
  const last = await finish();
  for (const page of await pages) assert.equal(page, "ada");
  return last;
}

async function shows(visitor: Visitor, path: string, kept: string, lost: string): Promise<boolean> {
  const page = await visitor.read(path);
  if (page !== lost) assert.equal(page, kept);
  return page === kept;
}
