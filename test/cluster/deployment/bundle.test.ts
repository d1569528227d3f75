/** The archive of `npm run bundle`, unpacked outside the checkout and run offline with an empty PATH. */
import { strict as assert } from "node:assert";
import { execFile } from "node:child_process";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { after, before, describe, type TestContext, test } from "node:test";
import { promisify } from "node:util";
import { Redis } from "ioredis";
import { inBuild, inCheckout } from "../../support/checkout.ts";
import { withoutLongTests } from "../../support/long-tests.ts";
import { backedSite } from "../../support/processes/backed-site.ts";
import { freeTcpPort, freeUdpPort } from "../../support/processes/free-port.ts";
import { type LabHost, NetworkLab, withoutLab } from "../../support/processes/network-lab.ts";
import { settingOf, settingsOf } from "../../support/processes/unit-file.ts";
import { RedisProcess, withoutRedis } from "../../support/redis/redis-process.ts";
import { eventually } from "../../support/until.ts";

const execute = promisify(execFile);
const text = (...path: string[]) => readFileSync(join(...path), "utf8");
const { version } = JSON.parse(text(inCheckout("package.json"))) as { version: string };
const name = `sessioncast-${version}-${process.platform}-${process.arch}`;

const host = realpathSync(mkdtempSync(join(tmpdir(), "sessioncast-bundle-")));
after(() => rmSync(host, { recursive: true, force: true }));
/** As in the manual, the prefix is a link to the unpacked directory. */
const prefix = join(host, "sessioncast");
const unpacked = join(host, "with space", name);
/** A relative link to an absolute link to the launcher. */
const command = join(host, "bin", "sessioncast");

const bundle = (...words: string[]) =>
  execute(process.execPath, [inBuild("dist/src/cli/bundle/main.js"), "--fast", ...words]);
const sessioncast = (words: string[], settings: Record<string, string> = {}) =>
  execute(command, words, { cwd: host, env: { PATH: "", XDG_STATE_HOME: host, ...settings } });

async function install(): Promise<void> {
  await bundle("--out", host, "--prefix", prefix);
  for (const path of [unpacked, command]) mkdirSync(dirname(path));
  await execute("tar", ["-xzf", join(host, `${name}.tar.gz`), "-C", dirname(unpacked)]);
  symlinkSync(unpacked, prefix);
  symlinkSync(join(prefix, "bin/sessioncast"), join(host, "link"));
  symlinkSync("../link", command);
}

/** Returns a host that has only loopback, or undefined if this machine cannot make one. */
function offlineHost(t: TestContext): LabHost | undefined {
  const reason = withoutLab();
  if (reason) return void t.diagnostic(`the nodes keep this machine's network: ${reason}`);
  const lab = new NetworkLab(0);
  t.after(() => lab.remove());
  const offline = lab.addHost();
  lab.unplug(offline);
  return { ...offline, address: "127.0.0.1" };
}

async function runTwoNodes(t: TestContext): Promise<void> {
  const offline = offlineHost(t);
  const port = await freeTcpPort();
  const store = await RedisProcess.start({
    port,
    ...(offline && { hosts: { own: offline, master: offline } }),
  });
  t.after(() => store.close());
  const { cluster, keys, reaches, stored } = await backedSite(t, "");
  const start = async (id: string) => {
    const path = join(cluster.directory, `${id}.redis`);
    const environment = {
      ...keys.environment(id),
      SESSIONCAST_BACKING_URL: `redis://127.0.0.1:${port}`,
      SESSIONCAST_GOSSIP_HANDOVER_MS: "0",
      SESSIONCAST_LOCAL_REDIS_SOCKET: path,
    };
    // The shell ignores the further arguments, which name the checkout's program.
    const launch = ["/bin/sh", "-c", 'PATH= exec "$0" start', command];
    const node = cluster.add(id, environment, [...(offline?.prefix ?? []), ...launch]);
    await reaches(await node.start());
    const redis = new Redis({ path, retryStrategy: () => null });
    t.after(() => redis.disconnect());
    return { node, redis };
  };
  const [a, b] = await Promise.all([start("a"), start("b")]);
  for (const { node } of [a, b]) {
    await eventually(async () => (await node.stats()).peers.length === 1, "the nodes meet");
    const stats = await node.stats();
    assert.equal(stats.keys?.uses, keys.fingerprint);
    assert.equal(stats.pid, node.pid, "the launcher replaces itself, so signals reach the node");
  }
  const script = "redis.call('SET', KEYS[1], string.rep(ARGV[1], 3), 'EX', 600) return _VERSION";
  await eventually(async () => Boolean(await a.redis.eval(script, 1, "cart", "ab")), "Lua runs");
  await eventually(async () => (await b.redis.get("cart")) === "ababab", "the peer has the key");
  await stored();
  assert.deepEqual(await Promise.all([a.node.kill(), b.node.kill()]), [0, 0]);
  const { redis } = await start("c");
  await eventually(async () => (await redis.get("cart")) === "ababab", "the store has the key");
}

function checkLicenses(): void {
  const license = (file: string) => text(prefix, "licenses", file);
  assert.equal(license("sessioncast.txt"), text(inCheckout("LICENSE")));
  assert.match(license("node.txt"), /Copyright Node\.js contributors[\s\S]*OpenSSL/);
  assert.match(license("lua.txt"), /PUC-Rio[\s\S]*Permission is hereby granted/);
  const modules = join(unpacked, "lib/sessioncast");
  const packages = readdirSync(modules, { recursive: true, encoding: "utf8" })
    .filter((path) => /node_modules\/(?:@[^/]+\/)?[^/]+\/package\.json$/.test(path))
    .map((path) => JSON.parse(text(modules, path)) as { name: string; version: string });
  for (const each of packages) {
    const file = `${each.name.replace("/", "-")}-${each.version}.txt`;
    assert.match(license(file), /copyright/i, file);
  }
  const names = packages.map((each) => each.name);
  for (const needed of ["lru-cache", "msgpackr", "yargs", "wasmoon", "ioredis"]) {
    assert(names.includes(needed), needed);
  }
  assert(!names.includes("typescript"));
}

const sharedNode = Object.entries(process.config.variables).some(
  ([option, value]) => option.startsWith("node_shared") && String(value) === "true",
);

const skip = sharedNode && "this Node needs shared libraries";

describe("a bundle", { skip, concurrency: true }, () => {
  before(install);

  test("runs two sealed nodes with Lua and a backing store", { skip: withoutRedis() }, runTwoNodes);

  test("has the licences of Node, Lua and every package in it", checkLicenses);

  test("has the manual, and the unit with the path of its launcher", () => {
    assert.equal(text(prefix, "manual/bundle.md"), text(inCheckout("config/manual/bundle.md")));
    const unit = text(prefix, "sessioncast.service");
    for (const setting of ["ExecStart", "ExecStartPost", "ExecReload"]) {
      const [program] = settingOf(settingsOf(unit, "Service"), setting).split(" ");
      assert.equal(program, join(prefix, "bin/sessioncast"));
    }
    const original = text(inCheckout("config/sessioncast.service"));
    assert.equal(unit.replaceAll(`${prefix}/bin/`, ""), original);
    assert.equal(text(prefix, "sessioncast.socket"), text(inCheckout("config/sessioncast.socket")));
  });

  test("runs an app beside a sidecar", async () => {
    const { stdout } = await sessioncast(["run", "--", command, "stats", "--json"], {
      SESSIONCAST_SOCKET: join(host, "run.sock"),
      SESSIONCAST_CLUSTER: basename(host).toLowerCase(),
      SESSIONCAST_GOSSIP_PORT: String(await freeUdpPort()),
      SESSIONCAST_GOSSIP_HANDOVER_MS: "0",
    });
    assert.equal(JSON.parse(stdout).version, version);
  });

  test("runs the demo", { skip: withoutLongTests }, async () => {
    await sessioncast(["demo"]);
  });
});

test("a Node that cannot be bundled is refused with a remedy, and no archive is left", async () => {
  const out = join(host, "refused");
  const fake = join(out, "bin/node");
  mkdirSync(dirname(fake), { recursive: true });
  writeFileSync(join(out, "LICENSE"), "the licence of another program");
  const refusals = [
    [{ build: { node_shared: true, node_shared_zlib: true } }, /libnode, zlib\. .*--node /],
    [{ build: { icu_gyp_path: "tools/icu/icu-system.gyp" } }, /: icu\. .*--node /],
    [{ version: "24.16.0" }, /this is Node 24\.16\.0.*--node /],
    [{}, /licence is not in .*--node-license /],
  ] as const;
  for (const [differences, stderr] of refusals) {
    const answer = JSON.stringify({ path: fake, version: "26.0.0", build: {}, ...differences });
    writeFileSync(fake, `#!/bin/sh\necho '${answer}'\n`, { mode: 0o755 });
    await assert.rejects(bundle("--out", out, "--node", fake), { code: 1, stderr });
  }
  await assert.rejects(bundle("--out", out, "--node", `${fake}-missing`), /not a Node binary/);
  await assert.rejects(bundle("--out", out, "--prefix", "/opt/a b"), /absolute path/);
  assert.deepEqual(readdirSync(out).sort(), ["LICENSE", "bin"]);
});

test("all that is missing is named before anything is compiled", async () => {
  const { scripts } = JSON.parse(text(inCheckout("package.json")));
  const [, ...words] = scripts.bundle.split(" ");
  const options = ["--format", "rpm", "--node", "missing", "--out", "/dev/null/out"];
  const failed = execute(process.execPath, [...words, ...options], { env: { PATH: "" } });
  const stderr = /not a Node binary.*\n.*apt install rpm.*\n.*--out\n$/;
  await assert.rejects(failed, { code: 1, stdout: "", stderr });
});
