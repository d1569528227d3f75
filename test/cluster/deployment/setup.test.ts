/** `setup`, `config` and `doctor` on booted servers, with the checkout linked as npm would link it. */
import assert from "node:assert/strict";
import { appendFileSync, readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { withoutLongTests } from "../../support/long-tests.ts";
import { type BootedServer, Rack, withoutServers } from "../../support/servers/booted-server.ts";

const skip = withoutServers();
const long = { skip: skip || withoutLongTests };
const settings = "/etc/sessioncast/environment";
const pidOf = (server: BootedServer) => server.run("systemctl show -p MainPID sessioncast");
const joinOf = ({ root }: BootedServer) => readFileSync(`${root}/etc/sessioncast/join`, "utf8");

async function serversOf(t: TestContext): Promise<() => Promise<BootedServer>> {
  const rack = await Rack.open();
  t.after(() => rack.close());
  return async () => {
    const server = await rack.add();
    await server.run("ln -s /opt/checkout/bin/sessioncast.js /usr/local/bin/sessioncast");
    return server;
  };
}

test("setup can be rehearsed and repeated, and doctor foresees a failing start", {
  skip,
}, async (t) => {
  const server = await (await serversOf(t))();
  const files = () => server.run("find /etc -printf '%p %C@\\n'");
  const setup = "umask 077; sessioncast setup --app-user www-data --redis-port 6379";
  const empty = await files();
  const rehearsed = await server.run(`${setup} --dry-run`);
  assert.equal(await files(), empty);
  const said = await server.run(setup);
  assert.match(said, /is ready, and sees no peer yet.*spring\.data\.redis\.url/s);
  assert.doesNotMatch(rehearsed + said, /[0-9a-f]{64}/);
  assert.equal(
    await server.run(
      "cd /etc/sessioncast; stat -c '%a %U' key join redis-password; id -Gn www-data",
    ),
    "600 sessioncast\n600 root\n640 root\nwww-data sessioncast",
  );
  const before = [await files(), await pidOf(server)];
  await server.run("sessioncast setup");
  assert.deepEqual([await files(), await pidOf(server)], before);
  await server.run("sessioncast set cart items=3; systemctl restart sessioncast");
  assert.match(await server.run("sessioncast get cart"), /items/, "a new server has a disk");
  await comparesWithoutStarting(server);
  await admitsDaemon(server, said);
  await server.run("chown root /etc/sessioncast/key");
  await assert.rejects(server.run("sessioncast doctor"), /is ready.*would fail.*E_KEY_FILE/s);
});

/** `config` compares the running service with its next start, and leaves a stopped one stopped. */
async function comparesWithoutStarting(server: BootedServer): Promise<void> {
  assert.match(await server.run("sessioncast config"), /runs with these settings/);
  await server.run(`echo SESSIONCAST_SESSIONS_ABSOLUTE_MS=8h >> ${settings}`);
  assert.match(await server.run("sessioncast config"), /absoluteMs is 0 in the running sidecar/);
  await server.run(`systemctl stop sessioncast.service; sessioncast config
    sessioncast config --socket /var/run/sessioncast/sessioncast.sock
    setpriv --reuid www-data --regid sessioncast --clear-groups sessioncast config --port 1`);
  const states = await server.run("systemctl is-active sessioncast.socket sessioncast || true");
  assert.equal(states, "active\ninactive");
  await server.run("systemctl start sessioncast");
}

/** A daemon that calls only setgid and setuid lacks its user's other groups, until it follows `setup`. */
async function admitsDaemon(server: BootedServer, said: string): Promise<void> {
  server.write(
    "/srv/daemon.cjs",
    `process.setgid("www-data"); process.setuid("www-data");
    require("net").connect("/run/sessioncast/sessioncast.sock", () => console.log("connected"))
      .on("error", ({ code }) => console.log(code)).end().resume();`,
  );
  const runWith = (line: string) => {
    const unit =
      "[Service]\nType=oneshot\nExecStart=node /srv/daemon.cjs\nStandardOutput=truncate:/srv/said";
    server.write("/etc/systemd/system/daemon.service", `${unit}\n${line}\n`);
    return server.run("systemctl daemon-reload; systemctl start daemon; cat /srv/said");
  };
  assert.equal(await runWith(""), "EACCES");
  const [remedy] = /\S+(?= to \[Service\])/.exec(said) ?? assert.fail(said);
  assert.equal(await runWith(remedy), "connected");
  assert(readFileSync("config/manual/network-and-keys.md", "utf8").includes(remedy));
}

test("config names each mistake, and systemd agrees with it", long, async (t) => {
  const server = await (await serversOf(t))();
  await server.run(`sessioncast setup; cp ${settings} good; cp /etc/sessioncast/key /tmp/key`);
  for (const [line, code] of [
    ["SESSIONCAST_GOSIP_PORT=1", /E_CONFIG_KEY/],
    ["SESSIONCAST_GOSSIP_PORT=45883 # usual", /E_CONFIG_VALUE/],
    ["SESSIONCAST_GOSSIP_INTERFACE=eth9", /E_INTERFACE/],
    ["SESSIONCAST_GOSSIP_KEY_FILE=/tmp/key", /E_PATH/],
    ["SESSIONCAST_LOCAL_REDIS_PORT=6379", /E_PASSWORD_FILE/],
  ] as const) {
    await server.run(`cp good ${settings}; echo '${line}' >> ${settings}`);
    await assert.rejects(server.run("sessioncast config"), code);
    await assert.rejects(server.run("systemctl restart sessioncast"), /failed/);
  }
  await server.run(`cp good ${settings}; printf ' SESSIONCAST_NODE = "a" b\\r\\n' >> ${settings}`);
  assert.match(await server.run("sessioncast config"), /^node +ab .*Nothing prevents/ms);
  assert.match(await server.run("sessioncast setup"), /^ab of cluster/m);
  assert.match(await server.run("sessioncast config --port 1"), /^node +"" /m);
  await assert.rejects(server.run("setpriv --reuid www-data sessioncast config"), /with sudo/);
});

test("without multicast, setup says what to do, and --peers does it", long, async (t) => {
  const add = await serversOf(t);
  const [first, second] = await Promise.all([add(), add()]);
  for (const server of [first, second]) {
    await server.run(`nft 'add table ip t; add chain ip t c { type filter hook input priority 0; };
      add rule ip t c ip daddr 224.0.0.0/4 drop'`);
  }
  await first.run("sessioncast setup; sessioncast set cart items=3");
  second.write("/srv/join", joinOf(first));
  await assert.rejects(
    second.run("sessioncast setup --join /srv/join --timeout 10s"),
    /--peers.*E_NO_PEER/,
  );
  assert.match(
    await second.run("sessioncast setup --join /srv/join --peers app-1,app-2"),
    /sees app-1/,
  );
  const third = await add();
  third.write("/srv/join", Buffer.from(`\uFEFF${joinOf(second).replaceAll("\n", "\r\n")}`));
  assert.match(
    await third.run("sessioncast setup --join /srv/join; sessioncast get cart"),
    /unicast.*items/s,
  );
});

test("a refused setup leaves key, settings and sidecar as they are", long, async (t) => {
  const add = await serversOf(t);
  const [first, second] = await Promise.all([add(), add()]);
  assert.match(await first.run("sessioncast setup --peers app-1,app-2"), /is joining \(/);
  await second.run(
    `sessioncast setup; systemd-run node -e 'net.createServer().listen(6379, "127.0.0.1")'`,
  );
  await second.until("ss -lnt | grep 6379");
  second.write("/srv/join", joinOf(first));
  const state = async () => [
    await second.run(`sha256sum ${settings} /etc/sessioncast/key`),
    await pidOf(second),
  ];
  const before = await state();
  for (const [options, error] of [
    ["--join /srv/join", /E_KEY_IDENTITY/],
    ["--join /etc/sessioncast/key", /no join file/],
    ["--app-user www", /no user www/],
    ["--interface eth9", /E_INTERFACE/],
    ["--redis-port 6379", /E_PORT_UNUSABLE/],
  ] as const) {
    await assert.rejects(second.run(`sessioncast setup ${options}`), error);
  }
  assert.deepEqual(await state(), before);
  await second.run("mv /etc/sessioncast/key /etc/sessioncast/key.old");
  assert.match(
    await second.run("sessioncast setup --join /srv/join --redis-port 6380"),
    /ready, and sees app-1/,
  );
  assert.doesNotMatch(await second.run("sessioncast stats"), /sockets_differ/);
});

const keysIn = (server: BootedServer, file: string) =>
  server.run(`grep -E '^(use|open) ' /etc/sessioncast/${file}`);

/** Takes the three steps of a rotation on this server alone. */
async function rotate(server: BootedServer): Promise<void> {
  const [old] = /\b[0-9a-f]{8}\b/.exec(await server.run("sessioncast keys")) ?? [];
  const [fresh] = /\b[0-9a-f]{8}\b/.exec(await server.run("sessioncast keygen --add")) ?? [];
  await server.run(`sessioncast keygen --use ${fresh}; sessioncast keygen --retire ${old}`);
}

test("the join file follows the key file, however that is changed", long, async (t) => {
  const server = await (await serversOf(t))();
  await server.run("sessioncast setup; cp -p /etc/sessioncast/key first");
  const followed = 'cd /etc/sessioncast; [ "$(grep -v SESSIONCAST_ join)" = "$(cat key)" ]';
  await server.run("systemctl stop sessioncast-join.path");
  await rotate(server);
  await server.run(followed);
  await server.run(`cat first > /etc/sessioncast/key; sessioncast keys reload; ${followed}`);
  await server.shutDown();
  appendFileSync(`${server.root}/etc/sessioncast/key`, `open ${"2".repeat(64)}\n`);
  await (await server.boot()).until("systemctl is-active sessioncast");
  await server.until(followed);
  for (const change of ["cat next > $key", "cp -p first next; mv next $key"]) {
    await server.run(`key=/etc/sessioncast/key; cp first next; echo open ${"1".repeat(64)} >> next
      ${change}`);
    await server.until(followed);
    await server.until("systemctl show -p SubState sessioncast-join.path | grep waiting");
  }
  assert.equal(await server.run("stat -c '%a %U' /etc/sessioncast/join"), "600 root");
});

test("--join updates the keys of a server, and an outdated copy does not", long, async (t) => {
  const add = await serversOf(t);
  const [first, second] = await Promise.all([add(), add()]);
  await first.run("sessioncast setup");
  second.write("/srv/old", joinOf(first));
  await second.run("sessioncast setup --join /srv/old");
  await rotate(first);
  await first.run("sessioncast keys reload; sessioncast set cart items=3");
  await second.until("sessioncast peers | grep down");
  await second.run("sessioncast set apart items=4");
  second.write("/srv/new", joinOf(first));
  const pid = await pidOf(second);
  assert.match(await second.run("sessioncast setup --join /srv/new"), /sees app-1/);
  assert.equal(await pidOf(second), pid);
  await second.until("sessioncast get cart");
  await first.until("sessioncast get apart");
  const keys = await keysIn(first, "key");
  assert.match(await second.run("sessioncast setup --join /srv/old"), /keeps its keys/);
  await first.shutDown();
  await assert.rejects(second.run("sessioncast setup --join /srv/old --timeout 1s"), /keeps its/);
  assert.deepEqual([await keysIn(second, "key"), await keysIn(second, "join")], [keys, keys]);
  await second.run("systemctl restart sessioncast; sessioncast get apart");
});

test(
  "a new server takes over what the first chose, unless it is told otherwise",
  long,
  async (t) => {
    const add = await serversOf(t);
    const [first, second, third] = await Promise.all([add(), add(), add()]);
    await first.run(`useradd shop
    sessioncast setup --app-user www-data,shop --redis-socket --redis-port 6380 --no-disk
    sessioncast setup`);
    const choicesOf = (server: BootedServer) =>
      server.run(`grep -E 'REDIS_(SOCKET|PORT)|DIRECTORY' ${settings}; id -Gn www-data`);
    for (const server of [second, third]) server.write("/srv/join", joinOf(first));
    assert.match(await second.run("sessioncast setup --join /srv/join"), /has no user shop/);
    assert.equal(await choicesOf(second), await choicesOf(first));
    const own = "SESSIONCAST_SESSIONS_DIRECTORY=/var/lib/sessioncast\nwww-data";
    const others = "--no-redis-socket --redis-port '' --app-user '' --disk";
    for (const options of [others, ""]) {
      await third.run(`sessioncast setup --join /srv/join ${options}`);
      assert.equal(await choicesOf(third), own);
    }
  },
);

test("config foresees what only the units refuse", long, async (t) => {
  const server = await (await serversOf(t))();
  await server.run(`sessioncast setup; cp ${settings} good; install -d -o sessioncast /srv/own`);
  for (const [line, code] of [
    ["SIDECAR_WATCHDOG_SEC=60s", /E_CONFIG_VALUE/],
    ["SESSIONCAST_LOCAL_SOCKET_MODE=0600", /E_SOCKET_MODE/],
    ["SESSIONCAST_LOCAL_REDIS_SOCKET=/srv/own/redis.sock", /E_SOCKET_UNUSABLE/],
  ] as const) {
    await server.run(`cp good ${settings}; echo '${line}' >> ${settings}`);
    await assert.rejects(server.run("sessioncast config"), code);
  }
  await server.run("sessioncast setup; sessioncast config");
});

/** Installs the units as an operator would without `setup`, and starts them after `edits`. */
async function installedByHand(t: TestContext, edits: string): Promise<BootedServer> {
  const server = await (await serversOf(t))();
  await server.run(`useradd --system --user-group sessioncast; mkdir /etc/sessioncast
    echo SESSIONCAST_GOSSIP_INTERFACE=auto > ${settings}
    cd /etc/systemd/system; cp /opt/checkout/config/sessioncast.s* .; mkdir sessioncast.service.d
    ${edits}
    systemctl enable --now sessioncast`);
  return server;
}

test("a server without a disk keeps that, and is told of it once", long, async (t) => {
  const [existing, declining] = await Promise.all([
    installedByHand(t, `rm ${settings}`),
    serversOf(t).then((add) => add()),
  ]);
  assert.match(await existing.run("sessioncast setup"), /setup --disk/);
  assert.doesNotMatch(await declining.run("sessioncast setup --no-disk"), /setup --disk/);
  for (const server of [existing, declining]) {
    assert.doesNotMatch(await server.run("sessioncast setup"), /setup --disk/);
    await server.run("test ! -e /var/lib/sessioncast");
    await server.run("sessioncast setup --disk; test -d /var/lib/sessioncast");
  }
});

test("options in a drop-in's ExecStart= mislead no command", long, async (t) => {
  const server = await installedByHand(
    t,
    `sessioncast keygen; chown sessioncast /etc/sessioncast/key
    printf '[Service]\\nExecStart=\\nExecStart=sessioncast start --key-file /etc/sessioncast/key' \
      > sessioncast.service.d/override.conf`,
  );
  await assert.rejects(server.run("sessioncast setup"), /has options/);
  const said = await server.run("sessioncast doctor --json || true");
  assert.match(said, /"default".*was not checked/s);
  assert.doesNotMatch(said, /would fail/);
});

test("setup prints no key that a unit holds", long, async (t) => {
  const server = await installedByHand(
    t,
    String.raw`sessioncast keygen /srv/key; chmod 600 sessioncast.service
    printf '[Service]\nEnvironment=SESSIONCAST_GOSSIP_KEY_FILE=%%d/key\nSetCredential=key:%s\n' \
      "$(grep -Eo '^\w+ +\w{64}' /srv/key | sed 's/$/\\n/' | tr -d '\n')" >> sessioncast.service`,
  );
  assert(!/[0-9a-f]{64}/.test(await server.run("sessioncast setup")));
  assert.equal(await server.run("stat -c %a /etc/systemd/system/*.d/00-kept.conf"), "600");
});

test("setup leaves the key to a service that runs as another user", long, async (t) => {
  const server = await installedByHand(
    t,
    `sessioncast keygen; echo SESSIONCAST_GOSSIP_KEY_FILE=/etc/sessioncast/key >> ${settings}
    chown www-data /etc/sessioncast/key; install -d -m 750 -g www-data /etc/sessioncast
    sed -i -E 's/(User|Group)=sessioncast/\\1=www-data/' sessioncast.service sessioncast.socket`,
  );
  await server.run("sessioncast setup");
  await server.run("chown root /etc/sessioncast/key; sessioncast setup");
  assert.equal(await server.run("stat -c %U /etc/sessioncast/key"), "www-data");
});

test("a server that is reset for staging shares no session with production", long, async (t) => {
  const add = await serversOf(t);
  const [production, clone] = await Promise.all([add(), add()]);
  await production.run("sessioncast setup; sessioncast set cart items=3");
  clone.write("/srv/join", joinOf(production));
  await clone.run("sessioncast setup --join /srv/join --disk; sessioncast get cart");
  await clone.run("systemctl stop sessioncast.socket; rm -r /etc/sessioncast /var/lib/sessioncast");
  assert.match(await clone.run("sessioncast setup --disk"), /is ready, and sees no peer yet/);
  await assert.rejects(clone.run("sessioncast get cart"), /no session/);
  assert.match(await production.run("sessioncast get cart"), /items/);
});
