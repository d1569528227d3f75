/** The manual's commands for servers without `setup`, and for PHP without its block. */
import { strict as assert } from "node:assert";
import { type TestContext, test } from "node:test";
import { codeIn, procedure } from "../../support/procedures.ts";
import type { BootedServer } from "../../support/servers/booted-server.ts";
import { bootServers, onRequest, outputOf, prints, stopSidecar } from "./manual-site.ts";
import { fpm, php, phpIni } from "./stacks.ts";

/** Runs a line that does not return, in place of the one before, and waits for its sidecar. */
async function start(server: BootedServer, line: string): Promise<void> {
  server.write("/srv/line", `exec ${line}`);
  await server.run(`systemctl stop line || true; systemd-run --collect --unit line sh /srv/line
    sessioncast wait --timeout 3m`);
}

/** Runs the commands that explain a running cluster. It kills the first sidecar. */
async function inspect(t: TestContext, first: BootedServer, second: BootedServer): Promise<void> {
  await t.test("why prints the lines that the page shows", async () => {
    const { shellBlocks } = procedure(
      "config/manual/logged-out.md",
      "Why was a user logged out?",
      [1, 0],
    );
    const [command = "", ...shown] = shellBlocks.join("").trim().split("\n");
    const [, id] = /s%3A(\w+)/.exec(command) ?? [];
    assert.match(await outputOf(first, command.slice(2)), /no node has heard of/);
    await first.run(`sessioncast set ${id} user=ada --idle 1s`);
    // Until the node has dropped the expired session, it can also say when that was written.
    await prints(first, command.slice(2), / expired .*\ncreated .*\nused /);
    const shapeOf = (text: string) =>
      text.replace(/\S+Z \(.*? ago\)/g, "TIME").replace(/…\w{6}/, "…HASH");
    assert.equal(shapeOf(await outputOf(first, command.slice(2))), shapeOf(shown.join("\n")));
  });

  await t.test("the README's commands for operating", async () => {
    const { shellBlocks } = procedure("README.md", "Operate it", [1, 0]);
    const [doctor = "", why = "", exporter = ""] = shellBlocks.join("").split("\n");
    await second.until(doctor.replace(/#.*/, ""));
    await second.run("sessioncast set 3kQzT0aXv2 user=ada; sessioncast destroy 3kQzT0aXv2");
    assert.match(await outputOf(first, why), /was destroyed .* app-2/);
    await second.run(`systemd-run sh -c '${exporter}'`);
    await prints(
      second,
      "curl -s localhost:9464 localhost:9464/metrics",
      /<html.*sessioncast_up 1/s,
    );
    await first.run("systemctl kill --signal KILL line");
    await second.until(`! ${doctor.replace(/#.*/, "")}`);
  });
}

test("sidecars that are started by hand share sessions, and explain them", onRequest, async (t) => {
  const servers = await bootServers(t, 2);
  const [first = assert.fail(), second = assert.fail()] = servers;
  await Promise.all(servers.map((server) => server.run("dpkg --install ./*.deb")));

  await t.test("Keys", async () => {
    const [block = ""] = procedure("config/manual/network-and-keys.md", "Keys", [1, 0]).shellBlocks;
    const lines = block.trim().split("\n");
    const startLine = lines.pop() ?? "";
    await first.run(lines.join("\n"));
    await second.run("chmod g+r,o+r /etc/sessioncast/key");
    await assert.rejects(second.run(startLine), /E_KEY_MODE/);
    await second.run("chmod 600 /etc/sessioncast/key");
    for (const server of servers) await start(server, startLine);
    await first.run("sessioncast set cart items=3");
    await prints(second, "sessioncast get cart", /items/);
  });

  await t.test("Without multicast", async () => {
    const { shellBlocks } = procedure(
      "config/manual/network-and-keys.md",
      "Without multicast",
      [1, 3],
    );
    for (const server of servers) {
      await server.run(`nft 'add table ip t; add chain ip t c { type filter hook input priority 0; }
        add rule ip t c ip daddr 224.0.0.0/4 drop'`);
      await start(server, shellBlocks.join(""));
    }
    for (const server of servers) await prints(server, "sessioncast peers", /up +the same/);
    assert.match(await second.run("sessioncast get cart"), /items/);
    for (const server of servers) await server.run("nft delete table ip t");
  });

  await t.test("a configuration file", async () => {
    const { text, shellBlocks } = procedure(
      "config/manual/reference/configuration.md",
      "Configuration reference",
      [1, 0],
    );
    const [check = "", startLine = ""] = shellBlocks.join("").split("\n");
    const file = /```json\n(.*?)```/s.exec(text)?.[1] ?? "";
    first.write("/etc/sessioncast.json", file.replace("idleMs", "idle"));
    await assert.rejects(first.run(check), /E_CONFIG_KEY/);
    for (const server of servers) {
      server.write("/etc/sessioncast.json", file);
      assert.match(await server.run(check), /^sessions.idleMs +7200000 .* file/m);
      await start(server, startLine);
    }
    assert.match(await first.run("sessioncast stats; sessioncast get cart"), /of 512 MiB.*items/s);
  });

  await inspect(t, first, second);
});

test("PHP is connected by the steps for other systems", onRequest, async (t) => {
  const { text, steps } = procedure(
    "config/manual/stacks/php-details.md",
    "Other systems and containers",
    [0, 5],
  );
  const [prepend, savePath] = Array.from(text.matchAll(/```ini\n(.*?)```/gs), ([, code]) => code);
  const [settings, dropIn] = [steps[1], steps[3]].map(
    (step = "") => `/usr/share/sessioncast/${/\(\.\.\/\.\.\/(.*?)\)/.exec(step)?.[1]}`,
  );
  const [server = assert.fail()] = await bootServers(t, 1);
  await php.install(server);
  server.write("/srv/lines.ini", `${prepend}`);
  await server.run(`dpkg --install ./*.deb
    sessioncast setup --app-user www-data --redis-socket --redis-port 6379
    cat ${settings} /srv/lines.ini > ${phpIni}
    cp ${dropIn} /etc/systemd/system/${fpm}.service.d/override.conf; systemctl daemon-reload`);
  const visit = "curl -s -w ' %{http_code}' -b jar -c jar localhost:3000";
  const worksAndFailsOver = async (visits: number) => {
    await server.run(`systemctl restart ${fpm}`);
    assert.equal(await server.run(visit), `visit ${visits} 200`);
    await server.run(stopSidecar);
    assert.match(await server.run(visit), / 503$/);
    await server.run("systemctl start sessioncast");
  };
  await worksAndFailsOver(1);
  server.write("/srv/lines.ini", `${savePath}`);
  await server.run(`cat /srv/lines.ini >> ${phpIni}
    echo '${codeIn(text, "clear_env")}' >> $(echo /etc/php/*/fpm/pool.d/www.conf)
    systemctl set-environment ${codeIn(text, "REDIS_PASSWORD")}=$(cat /etc/sessioncast/redis-password)`);
  // Otherwise PHP could still use the socket.
  await server.run("rm /run/sessioncast/redis.sock");
  await worksAndFailsOver(2);
});
