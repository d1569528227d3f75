import { strict as assert } from "node:assert";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { inCheckout } from "../../support/checkout.ts";
import { Browser, type Page, ShopProcess } from "../../support/frameworks/shop-process.ts";
import { NginxProcess, withoutNginx } from "../../support/processes/nginx-process.ts";
import { ProcessCluster, type SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { eventually } from "../../support/until.ts";

const roundRobin = inCheckout("config/nginx-round-robin.conf");
const ipHash = inCheckout("config/nginx-ip-hash.conf");
const page = inCheckout("config/manual/deploying.md");
const skip = withoutNginx();

test("behind nginx with round robin no user notices that a node dies", { skip }, async (t) => {
  const { users } = await shopping(t, roundRobin, appFirst);
  assert.equal(new Set(users.flatMap(({ nodes }) => [...nodes])).size, 3, "all nodes had users");
});

test("behind nginx with ip_hash, a dead node's users continue on other nodes", {
  skip,
}, async (t) => {
  const { users, killed } = await shopping(t, ipHash, appFirst);
  const homes = users.map(({ nodes }) => [...nodes][0]);
  assert.equal(new Set(homes).size, 3, "all nodes had users");
  for (const { name, nodes } of users) {
    const [home] = nodes;
    // Asked at the moment of its death the node may be the first of two that nginx names.
    if (home !== killed) assert.deepEqual([...nodes], [home], `${name} stayed on one node`);
  }
});

for (const [name, example] of Object.entries({ "round robin": roundRobin, ip_hash: ipHash })) {
  test(`with ${name} nobody is logged out by a node that dies at once`, { skip }, async (t) => {
    await shopping(t, example, atOnce);
  });

  test(`with ${name} nobody is logged out by an app without its sidecar`, { skip }, async (t) => {
    const { users, killed } = await shopping(t, example, onlySidecar);
    const passedOver = users.some((user) => user.passedOver);
    assert(passedOver, `${killed} has said that its sidecar is gone`);
  });

  test(`with ${name} a session that no node can get harms no other`, { skip }, async (t) => {
    const start = async () => {
      const app = createServer(({ url }, response) => {
        response.writeHead(url === "/cold" ? 503 : 200).end();
      });
      t.after(() => app.close().closeAllConnections());
      await once(app.listen(0, "127.0.0.1"), "listening");
      return `127.0.0.1:${(app.address() as AddressInfo).port}`;
    };
    const nginx = await NginxProcess.start(example, await Promise.all([start(), start(), start()]));
    t.after(() => nginx.close());
    const status = async (path: string) => (await fetch(nginx.origin + path)).status;
    assert.deepEqual(
      [await status("/cold"), await status("/cold"), await status("/")],
      [503, 503, 200],
    );
  });
}

test("nginx passes on uploads, large cookies, event streams and WebSockets", {
  skip,
}, async (t) => {
  const app = createServer(async (incoming, response) => {
    if (incoming.url === "/events")
      return void response.setHeader("x-accel-buffering", "no").write("data: 1\n\n");
    response.setHeader("set-cookie", `token=${"x".repeat(6_000)}`);
    response.end(`${Buffer.concat(await incoming.toArray()).length}`);
  }).on("upgrade", (_, socket) => {
    socket.end(
      "HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n",
    );
  });
  t.after(() => app.close().closeAllConnections());
  await once(app.listen(0, "127.0.0.1"), "listening");
  const nginx = await NginxProcess.start(roundRobin, [
    `127.0.0.1:${(app.address() as AddressInfo).port}`,
  ]);
  t.after(() => nginx.close());
  const upload = await fetch(nginx.origin, { method: "POST", body: "x".repeat(5_000_000) });
  assert.equal(await upload.text(), "5000000");
  const [events] = await once(request(`${nginx.origin}/events`).end(), "response");
  assert.equal(`${await once(events, "data")}`, "data: 1\n\n");
  events.destroy();
  const upgrade = request(nginx.origin, {
    headers: { connection: "Upgrade", upgrade: "websocket" },
  }).end();
  const [{ statusCode, socket }] = await Promise.race([
    once(upgrade, "upgrade"),
    once(upgrade, "response"),
  ]);
  socket.destroy();
  assert.equal(statusCode, 101);
});

test("nginx keeps slow clients away from the app, and gives it the length of a chunked body", {
  skip,
}, async (t) => {
  const file = Buffer.alloc(20_000_000);
  const app = createServer(({ headers, url }, response) => {
    if (url === "/file") response.end(file, () => app.emit("sent"));
    else response.end(headers["content-length"] ?? "none");
  });
  t.after(() => app.close().closeAllConnections());
  await once(app.listen(0, "127.0.0.1"), "listening");
  const nginx = await NginxProcess.start(roundRobin, [
    `127.0.0.1:${(app.address() as AddressInfo).port}`,
  ]);
  t.after(() => nginx.close());
  const upload = request(nginx.origin, { method: "POST" });
  const answered = once(upload, "response");
  upload.write("12345");
  // Without buffering, the app would have answered the upload before this page.
  await (await fetch(nginx.origin)).text();
  upload.end("67890");
  assert.equal(await text((await answered)[0]), "10");
  const sent = once(app, "sent");
  const [download] = await once(request(`${nginx.origin}/file`).end(), "response");
  await sent;
  assert.equal((await text(download)).length, file.length);
});

test("a visitor cannot forge the headers that an app takes from its balancer", {
  skip,
}, async (t) => {
  const app = createServer(({ headers }, response) => {
    const trusted = Object.entries(headers).filter(([name]) => name.includes("forwarded"));
    response.end(JSON.stringify(Object.fromEntries(trusted)));
  });
  t.after(() => app.close().closeAllConnections());
  await once(app.listen(0, "127.0.0.1"), "listening");
  const nginx = await NginxProcess.start(roundRobin, [
    `127.0.0.1:${(app.address() as AddressInfo).port}`,
  ]);
  t.after(() => nginx.close());
  const headers = {
    forwarded: "for=192.0.2.1;host=other.test;proto=https",
    "x-forwarded-for": "192.0.2.1",
    "x-forwarded-host": "other.test",
    "x-forwarded-port": "444",
    "x-forwarded-proto": "https",
  };
  assert.deepEqual(await (await fetch(nginx.origin, { headers })).json(), {
    "x-forwarded-for": "127.0.0.1",
    "x-forwarded-proto": "http",
  });
});

test("the examples on the page are the ones that are tested", () => {
  const lines = readFileSync(page, "utf8").match(/^proxy_.*/gm) ?? assert.fail();
  for (const line of lines) assert(readFileSync(roundRobin, "utf8").includes(line), line);
  const linesOf = (example: string) => readFileSync(example, "utf8").split("\n").slice(1);
  assert.deepEqual(linesOf(ipHash), linesOf(roundRobin).toSpliced(1, 0, "    ip_hash;"));
});

/** How the first node dies. */
interface Death {
  kill(shop: ShopProcess, sidecar: SidecarProcess): Promise<unknown>;
  /** What was written at the last moment may not have left the node. */
  readonly isSudden: boolean;
}

/** The app must not answer anybody while it has no sidecar, as no dead host does. */
const appFirst: Death = {
  isSudden: false,
  async kill(shop, sidecar) {
    await shop.kill();
    // The shop's saves wait for no peer, and a sidecar answers them before it sends them. The peers
    // confirm writes in order, so after this one they have all.
    await (await sidecar.client()).set("last write", {}, { ack: "all" });
    await sidecar.kill("SIGKILL");
  },
};

const atOnce: Death = {
  isSudden: true,
  async kill(shop, sidecar) {
    const gone = shop.kill();
    sidecar.signal("SIGKILL");
    await Promise.all([gone, sidecar.kill("SIGKILL")]);
  },
};

const onlySidecar: Death = {
  isSudden: true,
  kill: (_shop, sidecar) => sidecar.kill("SIGKILL"),
};

/** Users shop at three nodes behind nginx; meanwhile the first node dies. */
async function shopping(
  t: TestContext,
  example: string,
  death: Death,
): Promise<{ users: readonly ShopUser[]; killed: string }> {
  const cluster = await ProcessCluster.open();
  t.after(() => cluster.close());
  const nodes = ["one", "two", "three"].map((name) => cluster.add(name));
  await Promise.all(nodes.map((node) => node.start()));
  const shops = nodes.map((node) => new ShopProcess(node.socket));
  t.after(() => Promise.all(shops.map((shop) => shop.kill())));
  await Promise.all(shops.map((shop) => shop.start()));
  const addresses = shops.map(({ address }) => address);
  const nginx = await NginxProcess.start(example, addresses);
  t.after(() => nginx.close());

  let closed = false;
  let onKilled = () => {};
  const killed = new Promise<void>((resolve) => {
    onKilled = resolve;
  });
  const doomed = addresses[0] ?? "";
  const place: Place = { nginx, shops, closed: () => closed, doomed, killed };
  // nginx tells clients apart by the first three numbers of their address.
  const users = Array.from({ length: 12 }, (_, index) => new ShopUser(place, index));
  const days = Promise.all(users.map((user) => user.shop())).finally(() => {
    closed = true;
  });
  await Promise.race([days, roundsMore(users, 5, place.closed)]);
  const [[shop], [sidecar]] = [shops, nodes];
  assert(shop && sidecar);
  if (death.isSudden) for (const user of users) user.nodeDies();
  await death.kill(shop, sidecar);
  onKilled();
  await Promise.race([days, roundsMore(users, 5, place.closed)]);
  closed = true;
  await days;
  if (shop.running) await sidecar.start();
  await cluster.converged();
  await Promise.all(users.map((user) => user.hasAllEverywhere()));
  return { users, killed: doomed };
}

/** Also resolves when the shop is closed, as it is when something has failed. */
async function roundsMore(
  users: readonly ShopUser[],
  more: number,
  closed: () => boolean,
): Promise<void> {
  const before = users.map(({ rounds }) => rounds);
  await eventually(
    () => closed() || users.every(({ rounds }, index) => rounds >= (before[index] ?? 0) + more),
    "users go on shopping",
  );
}

interface Place {
  readonly nginx: NginxProcess;
  readonly shops: readonly ShopProcess[];
  readonly closed: () => boolean;
  /** Address of the app that will be killed. */
  readonly doomed: string;
  /** Resolves when nothing of the killed node runs any more. */
  readonly killed: Promise<void>;
}

/** Logs in once, and then fills a cart; what was acknowledged must be in it on every page. */
class ShopUser {
  readonly name: string;
  /** Addresses of the nodes that answered. */
  readonly nodes = new Set<string>();
  rounds = 0;
  /** Whether the dying node was asked and did not answer. */
  passedOver = false;
  readonly #place: Place;
  readonly #browser: Browser;
  readonly #acknowledged: string[] = [];
  /** Which node acknowledged the last of them, and may have taken it along. */
  #last = "";
  #isDying = false;
  /** Each request with its status and its nodes, to trace a failure. */
  readonly #history: string[] = [];

  constructor(place: Place, index: number) {
    this.#place = place;
    this.name = `user-${index}`;
    this.#browser = new Browser(`127.0.${index}.1`);
  }

  async shop(): Promise<void> {
    assert.equal(await this.#ask("POST", `/login/${this.name}`), 200);
    for (; !this.#place.closed(); this.rounds++) {
      await this.#look();
      await this.#buy(`item-${this.rounds}`);
    }
  }

  /**
   * A page comes from another node when one dies. Only one that the dying node had begun to send
   * is broken off, as express-session sends a page before the session is stored, but for its end.
   */
  async #look(): Promise<void> {
    let status = await this.#ask("GET", "/");
    if (status === "broken off") {
      await this.#place.killed;
      status = await this.#ask("GET", "/");
    }
    assert.equal(status, 200);
  }

  /** What this node has acknowledged last, or will yet, may be lost with it. */
  nodeDies(): void {
    this.#isDying = true;
    if (this.#last === this.#place.doomed) this.#acknowledged.pop();
  }

  /** What died with its node may have been done or not, so nginx does not repeat it. */
  async #buy(item: string): Promise<void> {
    const status = await this.#ask("POST", `/cart/${item}`);
    if (status === 200) {
      if (!this.#isDying || this.#last !== this.#place.doomed) this.#acknowledged.push(item);
      return;
    }
    const isExpected = status === 502 || status === 503 || status === "broken off";
    assert(isExpected, `${this.name} buys ${item}: ${status}`);
    // The dead app's last word to its sidecar must not come after what the user does next.
    await this.#place.killed;
  }

  /** Asked without nginx, node by node. */
  async hasAllEverywhere(): Promise<void> {
    await eventually(async () => {
      const running = this.#place.shops.filter((shop) => shop.running);
      const pages = await Promise.all(running.map((shop) => this.#browser.get(shop)));
      return pages.every((page) => this.#isComplete(page));
    }, `all nodes have what ${this.name} has bought`);
  }

  async #ask(method: string, path: string): Promise<number | "broken off"> {
    const { status, headers, body } = await this.#browser.send(this.#place.nginx, method, path);
    const asked = String(headers["x-upstream"]).split(", ");
    for (const node of asked) this.nodes.add(node);
    this.#last = asked.at(-1) ?? "";
    const nodes = asked.map((node) => (node === this.#place.doomed ? "the dying node" : node));
    this.#history.push(`${method} ${path}: ${status} from ${nodes.join(", ")}`);
    const isPassedOver = asked.length > 1 || status === 503;
    if (isPassedOver && asked.includes(this.#place.doomed)) this.passedOver = true;
    if (status !== 200 || body === undefined) {
      assert(asked.includes(this.#place.doomed), `${method} ${path} of a live node: ${status}`);
      return body === undefined ? "broken off" : status;
    }
    if (path === "/") {
      const shown = `${this.name} is shown ${JSON.stringify(body)}`;
      assert(this.#isComplete(body as Page), [shown, ...this.#history].join("\n"));
    }
    return status;
  }

  #isComplete({ user, cart }: Page): boolean {
    return user === this.name && this.#acknowledged.every((item) => cart?.includes(item));
  }
}
