/** The .deb and the .rpm, from their installation to their removal. */
import assert from "node:assert/strict";
import { execFile, spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { after, type TestContext, test } from "node:test";
import { promisify } from "node:util";
import { runtimeFor } from "../../../src/cli/bundle/node-runtime.ts";
import { readVersion } from "../../../src/daemon/version.ts";
import { inBuild } from "../../support/checkout.ts";
import { withoutLongTests } from "../../support/long-tests.ts";
import { codeIn, procedure } from "../../support/procedures.ts";
import { Rack, withoutServers } from "../../support/servers/booted-server.ts";
import { fpm, php, phpIni } from "../servers/stacks.ts";

const out = mkdtempSync(join(tmpdir(), "sessioncast-packages-"));
after(() => rmSync(out, { recursive: true, force: true }));
const run = async (program: string, ...words: string[]) =>
  (await promisify(execFile)(program, words)).stdout.trim();

const node = [process.execPath, "/usr/bin/node"].find((path) => {
  try {
    return runtimeFor(path, false);
  } catch {
    return false;
  }
});
const without = (name: string) =>
  spawnSync(name, ["--version"]).status !== 0 && `${name} is not installed`;
const skip =
  (process.getuid?.() !== 0 && "packages need root") ||
  (node === undefined && "this Node needs shared libraries") ||
  without("rpmbuild");
const long = { skip: skip || withoutLongTests || withoutServers() };

const made = new Map<string, Promise<string>>();

function make(format: string, revision = "1"): Promise<string> {
  const name = made.get(format + revision) ?? bundle(format, revision);
  made.set(format + revision, name);
  return name;
}

async function bundle(format: string, revision: string): Promise<string> {
  const words = [
    "--fast",
    "--out",
    out,
    "--node",
    String(node),
    "--format",
    format,
    "--revision",
    revision,
  ];
  return basename(await run(process.execPath, inBuild("dist/src/cli/bundle/main.js"), ...words));
}

async function boot(t: TestContext) {
  const rack = await Rack.open();
  t.after(() => rack.close());
  return rack.add({ made: out });
}

test("the .rpm installs into an empty root, runs from there, and leaves it again", {
  skip,
}, async () => {
  const root = join(out, "root");
  // An empty root has no shell for the scripts. The next test runs them.
  const rpm = (...words: string[]) =>
    run("rpm", "--root", root, "--nodeps", "--noscripts", ...words);
  await rpm("--install", join(out, await make("rpm")));
  assert.equal(await run(join(root, "usr/bin/sessioncast"), "--version"), readVersion());
  const units = join(root, "usr/lib/systemd/system");
  for (const name of [
    "sessioncast.service",
    "sessioncast.socket",
    "sessioncast-exporter.service",
  ]) {
    const shipped = readFileSync(join(root, "usr/share/sessioncast", name), "utf8");
    assert.equal(
      readFileSync(join(units, name), "utf8"),
      shipped.replace(/^Exec\w+=(?=sessioncast )/gm, "$&/usr/bin/"),
    );
  }
  await rpm("--erase", "sessioncast");
  assert.deepEqual(readdirSync(units), []);
  assert(!existsSync(join(root, "usr/lib/sessioncast")));
});

test("lintian finds no error in the .deb but those of Node's own binary", long, async () => {
  const deb = join(out, await make("deb"));
  const report = await run("lintian", "--fail-on", "none", deb);
  assert.deepEqual(report.match(/^E: (?!.*\/lib\/node\]$).*/gm), null);
  const depends = await run("dpkg-deb", "--field", deb, "Depends");
  assert.match(
    depends,
    /^libc6 \(>= 2\.\d+\), libgcc-s1 \(>= [\d.]+\), libstdc\+\+6 \(>= [\d.]+\)/,
  );
});

const rollback = procedure("config/manual/upgrading.md", "Rollback", [0, 4]);
// The servers' database of rpm is empty, so it knows none of the libraries.
const installRpm = codeIn(rollback.text, "rpm --").replace("OLD.rpm", "--nodeps");

for (const [format, install, remove] of [
  ["deb", "dpkg --install", "dpkg --remove"],
  ["rpm", installRpm, "rpm --erase"],
] as const) {
  test(
    `the .${format} keeps key, settings and sessions through its whole life`,
    long,
    async (t) => {
      const [server, older, newer] = await Promise.all([boot(t), make(format), make(format, "2")]);
      const put = (name: string) => server.run(`${install} /opt/made/${name}`);
      const runOf = (unit: string) =>
        server.run(`systemctl show -p InvocationID sessioncast.${unit}`);
      await put(older);
      assert.equal(await server.run("ss -Hlntu; find /etc/systemd -name 'sessioncast*'"), "");
      await server.run(
        "sessioncast setup; sessioncast set cart items=3; sha256sum /etc/sessioncast/* > sums",
      );
      assert.equal(await server.run("ss -Hlnt"), "");
      await server.run("systemctl enable --now sessioncast-exporter");
      await server.until(
        `node -e 'fetch("http://127.0.0.1:9464/readyz").then((r) => assert(r.ok))'`,
      );
      const isKept = "sha256sum --check sums; sessioncast get cart";
      // The list of an earlier removal does not count while a sidecar runs.
      server.write("/var/lib/sessioncast-install/active", "sessioncast.service");
      for (const name of [newer, older]) {
        const [socket, service] = [await runOf("socket"), await runOf("service")];
        await put(name);
        assert.equal(await runOf("socket"), socket);
        assert.notEqual(await runOf("service"), service);
        await server.run(isKept);
      }
      const service = await runOf("service");
      await server.run("echo SESSIONCAST_UNKNOWN=1 >> /etc/sessioncast/environment");
      assert.match(await put(newer), /E_CONFIG_KEY.*not restarted/s);
      assert.equal(await runOf("service"), service);
      const units = "systemctl list-unit-files 'sessioncast*'; systemctl list-sockets; ss -Hlnt";
      await server.until("ss -Hlnt | grep 9464");
      const before = await server.run(units);
      await server.run(`sed -i /UNKNOWN/d /etc/sessioncast/environment; ${remove} sessioncast`);
      assert.equal(
        await server.run("ss -Hlntu; find /etc/systemd -type l -name 'sessioncast*'"),
        "",
      );
      await put(newer);
      await server.until("ss -Hlnt | grep 9464");
      assert.equal(await server.run(units), before);
      await server.run(isKept);
    },
  );

  test(`the .${format} leaves the only copy, and a wait, to the operator`, long, async (t) => {
    const [server, older, newer] = await Promise.all([boot(t), make(format), make(format, "2")]);
    const put = (name: string) => server.run(`${install} /opt/made/${name}`);
    await put(older);
    // Without its directory, the package has not offered a disk yet.
    await server.run(`sessioncast setup --no-disk; sessioncast set cart items=3
      rm -r /var/lib/sessioncast-install`);
    assert.match(await put(newer), /setup --disk.*only copy of 1 session.*not restarted/s);
    assert.doesNotMatch(await put(older), /setup --disk/);
    await assert.rejects(server.run(`${remove} sessioncast`), /only copy.*not removed/s);
    await server.run(`sessioncast get cart; sessioncast destroy cart
      systemctl is-enabled sessioncast; systemctl is-active sessioncast-join.path
      echo SESSIONCAST_GOSSIP_NODES_MIN=2 >> /etc/sessioncast/environment`);
    assert.match(await put(newer), /nodesMin.*not restarted/s);
    await server.run(`systemctl disable sessioncast.socket; ${remove} sessioncast`);
    assert.match(await put(newer), /not ready after 60 s/);
    assert.match(await put(older), /is joining.*not restarted/s);
    const enabled = "systemctl is-enabled sessioncast sessioncast.socket";
    assert.equal(await server.run(enabled), "enabled\ndisabled");
  });
}

test("the block that setup prints makes PHP use the sidecar", long, async (t) => {
  const [server, deb] = await Promise.all([boot(t), make("deb")]);
  await php.install(server);
  server.write("/srv/own.php", '<?php echo "own ";');
  await server.run(`rm -r ${phpIni} /etc/systemd/system/${fpm}.service.d
    echo 'auto_prepend_file = "/srv/own.php"' >> ${dirname(phpIni)}/../php.ini
    echo SESSIONCAST_LOCAL_REDIS_SOCKET=/run/sessioncast/php.sock | install -D /dev/stdin /etc/sessioncast/environment
    dpkg --install /opt/made/${deb}`);
  const blockIn = (said: string) => said.split("\n\n").find((each) => each.includes("php-redis"));
  const block = blockIn(await server.run("sessioncast setup --app-user www-data --redis-socket"));
  // The server has no network, and has the extension already.
  await server.run(`umask 077; alias apt-get=true\n${block}`);
  const page = `node -e 'fetch("http://127.0.0.1:3000").then(async (r) => console.log(r.status, await r.text()))'`;
  assert.equal(await server.run(page), "200 own visit 1");
  assert.match(await server.run("sessioncast list --full"), /PHPREDIS_SESSION/);
  assert.match(await server.run(`systemctl show -p After ${fpm}`), /sessioncast\.service/);
  assert.equal(blockIn(await server.run("sessioncast setup")), block);
  await server.run("systemctl stop sessioncast.socket");
  assert.match(await server.run(page), /^503/);
  const undo = /^ {2}(rm .*)/m.exec(await server.run("dpkg --remove sessioncast"))?.[1];
  await server.run(`${undo}; systemctl restart ${fpm}`);
  assert.equal(await server.run(page), "200 own visit 1");
  // PHP still starts after the sidecar, although the package is gone.
  assert.match(await server.run(`systemctl show -p After ${fpm}`), /sessioncast\.service/);
});

test("no unit fails for a read-only cache, or for a key that has no file", long, async (t) => {
  const [server, deb] = await Promise.all([boot(t), make("deb")]);
  await server.run(`dpkg --install /opt/made/${deb}; sessioncast setup
    systemctl stop sessioncast; test -s /var/cache/sessioncast/network; rm -r /var/cache/sessioncast
    mount -o bind,ro /var/cache /var/cache; systemctl start sessioncast; sessioncast doctor`);
  const key = (await server.run("grep '^[a-z]' /etc/sessioncast/key")).replaceAll("\n", "\\n");
  server.write(
    "/etc/systemd/system/sessioncast.service.d/key.conf",
    `[Service]\nSetCredential=key:${key}\n`,
  );
  await server.run(`sed -i 's,=/etc/sessioncast/key,=/run/credentials/sessioncast.service/key,' /etc/sessioncast/environment
    systemctl daemon-reload; systemctl restart sessioncast; systemctl restart sessioncast-join.service`);
});

test(
  "a server moves from hand-edited units to an archive, and on to the package",
  long,
  async (t) => {
    const [server, archive, deb] = await Promise.all([boot(t), make("tar"), make("deb")]);
    await server.run(`ln -s /opt/checkout/bin/sessioncast.js /usr/local/bin/sessioncast
    useradd --system --user-group sessioncast; sessioncast keygen
    cd /etc/systemd/system; cp /opt/checkout/config/sessioncast.s* .
    sed -i -E '/^#(LoadCred|State|Env.*(%d|DIRECTORY))/s/#//' sessioncast.service
    systemctl enable --now sessioncast; sessioncast set cart items=3`);
    const program = "sessioncast get cart; systemctl show -p ExecStart sessioncast";
    await server.run(
      `tar -xzf /opt/made/${archive} -C /opt; ln -sf /opt/sessioncast-*/bin/sessioncast /usr/local/bin/`,
    );
    assert.match(
      await server.run(`sessioncast setup; ${program}`),
      /cluster default.*path=\/opt\/sessioncast-/s,
    );
    assert.match(await server.run(`dpkg --install /opt/made/${deb}`), /installed by hand/);
    assert.match(await server.run(`/usr/bin/sessioncast setup; ${program}`), /path=\/usr\/bin\//);
    assert.equal(await server.run("stat -c %U /etc/sessioncast/key"), "root");
  },
);

test("the buffer's unit raises the kernel's limit, and never lowers it", long, async (t) => {
  const server = await boot(t);
  // The real limit is this host's, so a file stands in for it.
  await server.run(`mount -t tmpfs none /proc/sys/net/core
    systemctl link /opt/checkout/config/sessioncast-buffer.service`);
  const limitAfter = (bytes: number) =>
    server.run(
      `cd /proc/sys/net/core; echo ${bytes} > rmem_max; systemctl restart sessioncast-buffer; cat rmem_max`,
    );
  assert.equal(await limitAfter(212_992), "4194304");
  assert.equal(await limitAfter(16_777_216), "16777216");
});
