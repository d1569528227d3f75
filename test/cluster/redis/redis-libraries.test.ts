/** Session libraries made for Redis, as their users set them up, on two sidecars. */
import { strict as assert } from "node:assert";
import { spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { RedisStore } from "connect-redis";
import { Cookie, type SessionData } from "express-session";
import { createClient } from "redis";
import { inCheckout } from "../../support/checkout.ts";
import { LibraryProcess, type SessionLibrary } from "../../support/redis/library-process.ts";
import { RedisSite } from "../../support/redis/redis-site.ts";
import { eventually } from "../../support/until.ts";
import { unlessWanted } from "../redis-apps/app-site.ts";

interface Opened extends SessionLibrary {
  close(): unknown;
}

type Both = readonly [SessionLibrary, SessionLibrary];

interface Subject {
  readonly name: string;
  /** Compiling it takes too long for each run, so it is tested with the whole apps. */
  readonly isOnRequest?: boolean;
  /** Whether the library uses the id that a browser sends, though its session has ended. */
  readonly usesIdsAgain: boolean;
  /** A request holds a lock, so that no other one can save its session meanwhile. */
  readonly locks?: true;
  /** Undefined: what it needs is there. */
  missing(): string | undefined;
  open(socket: string): Opened | Promise<Opened>;
  /** What only this library can do. */
  readonly more?: (site: RedisSite, both: Both) => Promise<void>;
}

const scripts = inCheckout("test/cluster/redis/redis-libraries");
const directory = mkdtempSync(join(tmpdir(), "sessioncast-libraries-"));
const python = join(directory, "bin", "python");
const scs = join(directory, "scs");

const failures = new Map<string, string | undefined>();

/** Undefined: the command has worked. It runs once, since several libraries share their packages. */
function failureOf(program: string, ...argv: readonly string[]): string | undefined {
  const line = [program, ...argv].join(" ");
  if (!failures.has(line)) {
    const { status } = spawnSync(program, argv, { stdio: "ignore" });
    failures.set(line, status === 0 ? undefined : `this does not work here: ${line}`);
  }
  return failures.get(line);
}

function script(name: string, program: string, ...more: readonly string[]): Subject["open"] {
  return (socket) => new LibraryProcess(program, [join(scripts, name), socket, ...more]);
}

function nodeStore(name: string, store: string): Subject {
  // The script wants its packages beside it, and they do not belong into the checkout.
  const folder = join(directory, "node");
  return {
    name,
    usesIdsAgain: false,
    missing: () => {
      cpSync(join(scripts, "node"), folder, { recursive: true });
      return failureOf("npm", "ci", "--no-audit", "--no-fund", "--prefix", folder);
    },
    open: (socket) =>
      new LibraryProcess(process.execPath, [join(folder, "node-stores.mjs"), socket, store]),
  };
}

function springSession(name: string, isIndexed: "0" | "1"): Subject {
  const [from, built] = [join(scripts, "spring"), join(directory, "spring")];
  const fetch = ["-q", "-B", "dependency:copy-dependencies", `-DoutputDirectory=${built}`];
  // These programs are too short to gain from the optimising compiler.
  const quick = "-XX:TieredStopAtLevel=1";
  const classes = ["-cp", `${built}:${built}/*`];
  return {
    name,
    isOnRequest: isIndexed === "1",
    usesIdsAgain: false,
    missing: () =>
      failureOf(
        "env",
        `MAVEN_OPTS=${quick} ${process.env.MAVEN_OPTS ?? ""}`,
        "mvn",
        ...fetch,
        "-f",
        `${from}/pom.xml`,
      ),
    open: (socket) => {
      const compile = [
        `-J${quick}`,
        "-proc:none",
        ...classes,
        "-d",
        built,
        `${from}/Sessions.java`,
      ];
      assert.ifError(failureOf("javac", ...compile));
      return new LibraryProcess("java", [quick, ...classes, "Sessions", socket, isIndexed]);
    },
  };
}

function withoutPythonPackages(): string | undefined {
  const install = ["-m", "pip", "install", "--no-compile", "--no-deps", "--requirement"];
  return (
    failureOf("python3", "-m", "venv", directory) ??
    failureOf(python, ...install, join(scripts, "requirements.txt"))
  );
}

/** What an Express app does with connect-redis. */
function expressStore(store: RedisStore, close: () => unknown): Opened {
  const sessionOf = (user: string): SessionData => {
    const cookie = new Cookie();
    cookie.maxAge = 3_600_000;
    return { cookie, user } as unknown as SessionData;
  };
  const get = async (id: string) => ((await store.get(id)) as { user?: string } | null)?.user;
  const set = (id: string, user: string) => store.set(id, sessionOf(user));
  return {
    get: async (id) => (await get(id)) ?? "none",
    create: async (user) => {
      const id = randomUUID();
      await set(id, user);
      return id;
    },
    set,
    touch: (id) => store.touch(id, sessionOf("")),
    open: get,
    save: set,
    destroy: (id) => store.destroy(id),
    close,
  };
}

const subjects: readonly Subject[] = [
  {
    name: "connect-redis with redis",
    usesIdsAgain: false,
    missing: () => undefined,
    open: async (path) => {
      const client = createClient({ socket: { path, tls: false } }).on("error", () => {});
      await client.connect();
      return expressStore(new RedisStore({ client }), () => client.destroy());
    },
  },
  {
    name: "phpredis",
    usesIdsAgain: true,
    missing: () => failureOf("php", "-r", "new Redis;"),
    open: script("phpredis.php", "php", "0"),
  },
  {
    name: "phpredis with locking",
    locks: true,
    usesIdsAgain: true,
    missing: () => failureOf("php", "-r", "new Redis;"),
    open: script("phpredis.php", "php", "1"),
  },
  {
    name: "Predis",
    usesIdsAgain: true,
    missing: () => failureOf("php", "-r", "require 'Predis/Autoloader.php';"),
    open: script("predis.php", "php"),
  },
  {
    name: "Django",
    usesIdsAgain: false,
    missing: withoutPythonPackages,
    open: script("django_sessions.py", python),
  },
  {
    name: "Flask-Session",
    usesIdsAgain: false,
    missing: withoutPythonPackages,
    open: script("flask_sessions.py", python),
  },
  {
    name: "redis-rack",
    usesIdsAgain: false,
    missing: () => failureOf("ruby", "-e", "require 'rack/session/redis'"),
    open: script("redis_rack.rb", "ruby"),
  },
  nodeStore("connect-redis@8 with ioredis", "ioredis"),
  nodeStore("koa-redis", "koa-redis"),
  nodeStore("unstorage with ioredis", "unstorage"),
  nodeStore("keyv with @keyv/redis", "keyv"),
  {
    name: "scs with go-redis",
    isOnRequest: true,
    usesIdsAgain: false,
    missing: () => {
      // Without optimisation and without C it is compiled sooner.
      const flags = ["-buildvcs=false", "-gcflags=all=-N -l -dwarf=false", "-o", scs];
      return failureOf("env", "CGO_ENABLED=0", "go", "-C", join(scripts, "scs"), "build", ...flags);
    },
    open: (socket) => new LibraryProcess(scs, [socket]),
  },
  springSession("Spring Session", "0"),
  { ...springSession("Spring Session, indexed", "1"), more: findAndListen },
];

async function useBoth({ cluster }: RedisSite, [one, two]: Both, usesIdsAgain: boolean) {
  const id = await one.create("ada");
  // PHP stores an empty session if it reads one too early, so each change has to arrive first.
  await cluster.converged();
  assert.equal(await two.get(id), "ada");
  await two.set(id, "grace");
  await cluster.converged();
  assert.equal(await one.get(id), "grace");
  // A slow request has read the session before its logout, and saves it afterwards.
  await one.open(id);
  await two.destroy(id);
  await one.save(id, "late");
  await cluster.converged();
  assert.deepEqual([await one.get(id), await two.get(id)], ["none", "none"]);
  await one.set(id, "linus");
  await cluster.converged();
  assert.equal(await two.get(id), usesIdsAgain ? "linus" : "none");
}

/** The page after a logout saves a session with the old cookie, and then the slow request ends. */
async function saveAfterNextPage({ cluster }: RedisSite, [one, two]: Both, usesIdsAgain: boolean) {
  const id = await one.create("ada");
  await cluster.converged();
  await one.open(id);
  await two.destroy(id);
  await two.set(id, "guest");
  await cluster.converged();
  await one.save(id, "late");
  await cluster.converged();
  const user = usesIdsAgain ? "guest" : "none";
  assert.deepEqual([await one.get(id), await two.get(id)], [user, user]);
}

/** The time of a session is cut short from outside, in place of waiting for it. */
async function touchAndExpire(site: RedisSite, [one, two]: Both) {
  const admin = await site.connect(0);
  const keys = async () =>
    ((await admin.ask("KEYS", "*")) as { items: readonly unknown[] }).items.map(String);
  // Rack has started a session for each read that missed, and one may still be on its way.
  await site.cluster.converged();
  const others = await keys();
  const id = await one.create("ada");
  const key = (await keys()).find((name) => !others.includes(name) && !/:(index|expir)/.test(name));
  assert(key !== undefined);
  const secondsLeft = async () =>
    (await site.settled("TTL", key)).map((reply) => Number(String(reply).slice(1)));
  assert(Math.min(...(await secondsLeft())) > 600, "the library has set an end");
  await admin.ask("EXPIRE", key, "600");
  assert(Math.max(...(await secondsLeft())) <= 600);
  await two.touch(id);
  assert(Math.min(...(await secondsLeft())) > 600, "a touch moves the end on both nodes");
  assert.equal(await one.get(id), "ada");
  await admin.ask("PEXPIRE", key, "1");
  await eventually(async () => Math.max(...(await secondsLeft())) === -2, "the session ends");
  assert.deepEqual([await one.get(id), await two.get(id)], ["none", "none"]);
}

/** Spring finds the sessions of a user, and the apps of both nodes learn of their ends. */
async function findAndListen(site: RedisSite, both: Both) {
  const [one, two] = both as readonly [LibraryProcess, LibraryProcess];
  const [first, idle] = await Promise.all([one.create("edsger"), two.create("edsger")]);
  const ended = await one.ask("rotate", first);
  await site.cluster.converged();
  for (const app of [one, two]) {
    const found = (await app.ask("find", "edsger")).slice(1, -1).split(", ");
    assert.deepEqual(found.sort(), [ended, idle].sort());
  }
  await two.destroy(ended);
  await (await site.connect(0)).ask("PEXPIRE", `spring:session:sessions:expires:${idle}`, "1");
  for (const app of [one, two]) {
    for (const event of [`SessionDeletedEvent ${ended}`, `SessionExpiredEvent ${idle}`]) {
      await eventually(async () => (await app.ask("events")).includes(event), event);
    }
    assert.equal(await app.ask("find", "edsger"), "[]");
    assert(
      !(await app.ask("events")).includes(`SessionDeletedEvent ${first}`),
      "a new id is no logout",
    );
  }
}

describe("session libraries made for Redis", () => {
  let site: RedisSite;

  before(async () => {
    site = await RedisSite.start(2);
  });

  after(async () => {
    await site.close();
    rmSync(directory, { recursive: true, force: true });
  });

  for (const { name, isOnRequest, usesIdsAgain, locks, missing, open, more } of subjects) {
    test(name, { skip: isOnRequest === true && unlessWanted }, async (t) => {
      const reason = missing();
      if (reason !== undefined) return t.skip(reason);
      const both = [await open(site.socketOf(0)), await open(site.socketOf(1))] as const;
      t.after(() => Promise.all(both.map((library) => library.close())));
      await useBoth(site, both, usesIdsAgain);
      if (!locks) await saveAfterNextPage(site, both, usesIdsAgain);
      await touchAndExpire(site, both);
      await more?.(site, both);
      for (const node of site.nodes) {
        assert.doesNotMatch((await node.stats()).warnings.join(), /were refused/);
      }
    });
  }
});
