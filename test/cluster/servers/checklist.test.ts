/** Each line of the production checklist, on a sound site and on one where that line's subject is wrong. */

import { strict as assert } from "node:assert";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { parseSize } from "../../../src/base/size.ts";
import { sizing } from "../../../src/daemon/memory/sizing.ts";
import { limits } from "../../support/limits.ts";
import { codeIn, procedure } from "../../support/procedures.ts";
import type { BootedServer } from "../../support/servers/booted-server.ts";
import { crowdPage } from "./fleet.ts";
import {
  applySettings,
  ManualSite,
  onRequest,
  outputOf,
  prints,
  stopSidecar,
  writeSetting,
} from "./manual-site.ts";

const checklist = procedure("config/manual/checklist.md", "Production checklist", [0, 16]);
const failover = procedure("config/manual/deploying.md", "Failover", [0, 4]);
const monitoring = procedure("config/manual/operating.md", "Monitoring", [1, 0]);
const secondSite = procedure("config/manual/stacks/php.md", "A second site", [0, 2]);

interface Line {
  readonly site: ManualSite;
  /** The site's first server, on which the reader checks. */
  readonly server: BootedServer;
  /** Returns the line's code that contains `part`, with this site's words for those in capitals. */
  code(part: string): string;
}

const redis = "redis-cli -s /run/sessioncast/redis.sock";
const sizeOf = (text = "") => parseSize(text) ?? assert.fail(`${text} is no size`);

/** Stores sessions of 2 kB. */
const fill = (count: number) =>
  `seq -f "SET sess:%g $(printf %02000d 0) EX 600" ${count} | ${redis} > /dev/null`;

async function withSetting(
  server: BootedServer,
  [name, value]: readonly [string, string | undefined],
  work: () => Promise<unknown>,
): Promise<void> {
  await server.run("cp /etc/sessioncast/environment sound");
  await writeSetting(server, name, value);
  await server.run(applySettings);
  try {
    await work();
  } finally {
    await server.run(`cp sound /etc/sessioncast/environment; ${applySettings}`);
  }
}

async function withDropIn(server: BootedServer, line: string, work: () => Promise<unknown>) {
  const path = "/etc/systemd/system/sessioncast.service.d/override.conf";
  server.write(path, `[Service]\n${line}\n`);
  await server.run("systemctl daemon-reload");
  await work().finally(() => server.run(`rm ${path}; systemctl daemon-reload`));
}

/** Returns the cookie of a new user. */
async function logIn(server: BootedServer): Promise<string> {
  const headers = await server.run("curl -sI app-4");
  return /PHPSESSID=(\w+)/.exec(headers)?.[1] ?? assert.fail(headers);
}

/** Takes the steps of the failover test, and returns the server's status and the balancer's distinct ones. */
async function testFailover(server: BootedServer): Promise<(string | undefined)[]> {
  const [, stop = "", ask = "", start = ""] = failover.steps;
  const cookie = await logIn(server);
  await server.run(codeIn(stop, "systemctl"));
  const curl = codeIn(ask, "curl")
    .replace("COOKIE_NAME", "PHPSESSID")
    .replace("THIS_SERVER", server.name)
    .replace("BALANCER", "app-4");
  const answers = await server.run(`COOKIE=${cookie}; ${curl}`);
  await server.run(codeIn(start, "systemctl"));
  assert.match(await server.run(`curl -s -b PHPSESSID=${cookie} localhost:3000`), /^visit \d\d/);
  const [own, ...balanced] = Array.from(answers.matchAll(/^HTTP\S+ (\d+)/gm), ([, code]) => code);
  return [own, ...new Set(balanced.sort())];
}

const prometheusFile = /```yaml\n(.*?)```/s.exec(monitoring.text)?.[1] ?? "";

async function startPrometheus({ balancer }: ManualSite, file = prometheusFile): Promise<void> {
  balancer.write("/srv/prometheus.yml", `global: { scrape_interval: 1s }\n${file}`);
  await balancer.run(`systemctl stop prometheus || true; rm -rf /srv/data
    cp /usr/share/sessioncast/prometheus-alerts.yaml /srv/
    systemd-run --collect --unit prometheus --working-directory /srv \
      prometheus --config.file prometheus.yml --storage.tsdb.path data`);
  await balancer.until("curl -f localhost:9090/-/ready");
}

/** Runs the real `timedatectl`. Only the kernel's answer is ours, since the clock is this host's. */
async function startTimeService(server: BootedServer): Promise<void> {
  for (const unit of ["dbus.socket", "dbus.service", "systemd-timedated.service"])
    server.write(`/etc/systemd/system/${unit}`, readFileSync(`/usr/lib/systemd/system/${unit}`));
  server.write(
    "/etc/systemd/system/systemd-timedated.service.d/clock.conf",
    "[Service]\nEnvironment=LD_PRELOAD=/srv/clock.so\n",
  );
  server.write(
    "/srv/clock.c",
    `#include <sys/timex.h>\n#include <unistd.h>
    int adjtimex(struct timex *clock) {
      *clock = (struct timex){ 0 };
      if (access("/srv/synchronized", F_OK) == 0) return TIME_OK;
      clock->status = STA_UNSYNC, clock->maxerror = 16000000;
      return TIME_ERROR;
    }`,
  );
  await server.run(`cc -shared -fPIC -o /srv/clock.so /srv/clock.c; useradd --system messagebus
    systemctl daemon-reload; systemctl start dbus.socket dbus systemd-timedated`);
}

const lines: Readonly<Record<string, (line: Line) => Promise<void>>> = {
  async Cluster({ server, code }) {
    const isUp = new RegExp(`^app-2 +${code("up")} `, "m");
    await prints(server, code("peers"), isUp);
    await server.run(`nft 'add table ip wall; add chain ip wall in { type filter hook input priority 0; }
      add rule ip wall in udp dport 45883 drop'`);
    await prints(server, code("peers"), /^app-2 +down /m);
    await server.run("nft delete table ip wall");
    await prints(server, code("peers"), isUp);
  },

  async "Sessions on disk"({ server, code }) {
    const isKept = new RegExp(` ${code("true")}$`);
    await prints(server, code("stats"), isKept);
    await withSetting(server, ["SESSIONS_DIRECTORY", undefined], async () =>
      assert.doesNotMatch(await outputOf(server, code("stats")), isKept),
    );
    await server.run(`${stopSidecar}; mount -t tmpfs -o size=64k,mode=700 none /var/lib/sessioncast
      chown sessioncast: /var/lib/sessioncast; systemctl start sessioncast; ${fill(200)}`);
    await prints(server, code("stats"), / false$/);
    await server.run(`${stopSidecar}; umount /var/lib/sessioncast; systemctl start sessioncast`);
  },

  async "Room for sessions"({ server, code }) {
    const share = async () => {
      const [, used, room] = /in (.+?B) of (.+?B)/.exec(await server.run(code("stats"))) ?? [];
      return sizeOf(used) / sizeOf(room);
    };
    assert((await share()) < 0.9);
    await withSetting(server, ["SESSIONS_BYTES_MAX", "2MB"], async () => {
      await server.run(fill(1_200));
      assert((await share()) >= 0.9);
      await server.run(`${redis} FLUSHALL`);
    });
  },

  async "Memory limit"({ server, code }) {
    const isEnough = async () => {
      const [, bytes] =
        /^sessions.bytesMax +(\d+)/m.exec(await server.run("sessioncast config")) ?? [];
      const limit = Number(await server.run(code("systemctl")));
      return limit >= sizing({ bytesMax: Number(bytes) }).memoryLimit;
    };
    assert(await isEnough());
    await withSetting(server, ["SESSIONS_BYTES_MAX", "320MB"], async () => {
      assert(!(await isEnough()));
      await withDropIn(server, "MemoryMax=1184M", async () => assert(await isEnough()));
    });
  },

  async "Warning of a missing server"({ site, server, code }) {
    assert.match(await server.run(code("config")), /nodesExpected +2 /);
    await site.second.run(stopSidecar);
    // The warning is not due before this time, which would use up the patience of `prints`.
    await pause(limits.nodeMissingMs);
    await prints(server, "sessioncast doctor", /nodes_missing/);
    await site.second.run("systemctl start sessioncast");
    await withSetting(server, ["GOSSIP_NODES_EXPECTED", undefined], async () =>
      assert.doesNotMatch(await server.run(code("config")), /nodesExpected +2 /),
    );
  },

  async "Cut-off servers"({ site, server, code }) {
    const alone = async (page: RegExp) => {
      await site.second.run(stopSidecar);
      await prints(server, "curl -sI localhost:3000", page);
      await site.second.run("systemctl start sessioncast");
    };
    assert.match(await server.run(code("config")), /nodesMin +1 /);
    await alone(/^HTTP\S+ 200/);
    await withSetting(server, ["GOSSIP_NODES_MIN", "2"], async () => {
      assert.match(await server.run(code("config")), /nodesMin +2 /);
      await alone(/^HTTP\S+ 503/);
    });
  },

  async "Time to stop"({ server, code }) {
    const secondsOf = (span: string) =>
      60 * Number(/(\d+)min/.exec(span)?.[1] ?? 0) + Number(/(\d+)s/.exec(span)?.[1] ?? 0);
    const isEnough = async () =>
      secondsOf(await server.run(code("systemctl"))) >= secondsOf(code("min"));
    assert(await isEnough());
    await withDropIn(server, "TimeoutStopSec=90", async () => assert(!(await isEnough())));
  },

  async Failover({ site, server }) {
    assert.deepEqual(await testFailover(server), ["503", "200"]);
    await site.editBalancer("s/ http_503;/;/");
    assert.deepEqual(await testFailover(server), ["503", "200", "503"]);
    await site.editBalancer("s/ http_502;/ http_502 http_503;/");
    const script = "/usr/share/sessioncast/php-prepend.php";
    await server.run(`mv ${script} script; touch ${script}`);
    assert.deepEqual(
      await testFailover(server),
      ["200", "200"],
      "the page runs without its session",
    );
    await server.run(`mv script ${script}`);
  },

  async Logout({ site, server, code }) {
    const afterLogout = async (pages: string) => {
      const cookie = await logIn(server);
      // `why` shows whole seconds.
      const second = await server.run("date +%s");
      await server.until(`[ $(date +%s) != ${second} ]`);
      const logoutMs = 1_000 * Number(await server.run("date +%s"));
      assert.match(await server.run(`curl -s -b PHPSESSID=${cookie} ${pages}`), /^bye/);
      const said = await outputOf(server, code("why").replace("COOKIE", cookie));
      const createdMs = Date.parse(/^created +(\S+)/m.exec(said)?.[1] ?? "");
      return said.includes(code("was ")) ? "destroyed" : createdMs >= logoutMs ? "new" : "old";
    };
    const unset = `<?php if (isset($_GET["unset"])) exit(session_start() && session_unset() ? "bye" : "failed"); ?>`;
    for (const each of site.servers) each.write("/srv/index.php", unset + crowdPage);
    assert.equal(await afterLogout("app-2:3000/?logout"), "destroyed");
    assert.equal(await afterLogout("app-2:3000/?logout app-2:3000"), "new");
    assert.equal(await afterLogout("app-2:3000/?unset"), "old");
  },

  async Monitoring({ site, server, code }) {
    const [byHand, asService, tunnel] = monitoring.shellBlocks[0]?.split("\n") ?? [];
    await site.second.run(`systemd-run --unit by-hand sh -c '${byHand}'`);
    await server.run(`systemd-run --unit tunnel sh -c '${tunnel?.replace("ssh", "ssh -N")}'`);
    await server.until("ss -Hlnt | grep 9464");
    await prints(server, "curl -s localhost:9464/metrics", /^sessioncast_up 1$/m);
    await server.run("systemctl stop tunnel");
    await site.second.run("systemctl stop by-hand");
    const shows = (...values: readonly number[]) => {
      const rows = values.map((value, at) => `(?=.*app-${at + 1}:9464[^\\n]* => ${value} @)`);
      const whole = new RegExp(`^${rows.join("")}([^\\n]+\\n?){${values.length}}$`, "s");
      return prints(server, code("promtool"), whole);
    };
    const open = async (each: BootedServer) => {
      const options = codeIn(monitoring.text, "OPTIONS=").replace("10.0.0.1", each.address);
      each.write(codeIn(monitoring.text, "/etc/sessioncast/"), options);
      await each.run(`${asService}\nsystemctl restart sessioncast-exporter`);
    };
    await open(server);
    await site.second.run(`${asService}`);
    await startPrometheus(site);
    await prints(server, code("promtool").replace("sessioncast_up", "up"), /app-2.* => 0 @/);
    await shows(1);
    assert.doesNotMatch(await server.run(code("promtool")), /app-2/, "it listens on localhost");
    await open(site.second);
    await shows(1, 1);
    await site.second.run(stopSidecar);
    await shows(1, 0);
    const statuses =
      "curl -s -w '%{stderr}%{http_code} ' app-2:9464/healthz app-2:9464/readyz >/dev/null";
    assert.equal(await server.run(statuses), "503 503");
    await site.second.run("systemctl start sessioncast");
    await prints(server, statuses, /^200 200$/);
  },

  async Alerts({ site, server, code }) {
    await startPrometheus(site);
    assert.equal(await server.run(code("curl")), "1");
    await startPrometheus(site, prometheusFile.replace(/^rule_files.*/m, ""));
    assert.equal(await outputOf(server, code("curl")), "0");
  },

  async "Key backup"({ server, code }) {
    assert.match(await outputOf(server, code("cmp")), /No such file/);
    await server.run("cp -p /etc/sessioncast/key backup");
    assert.equal(await outputOf(server, code("cmp")), "");
    await server.run("sessioncast keygen --add");
    assert.match(await outputOf(server, code("cmp")), /differ|EOF/);
    await server.run("cp backup /etc/sessioncast/key");
  },

  async Staging({ site: { spare }, server, code }) {
    const keyOf = async (each: BootedServer) =>
      / here +(\w{8})/.exec(await each.run(code("keys")))?.[1] ?? assert.fail();
    await server.run("scp -p /etc/sessioncast/join app-3:");
    await spare.run("dpkg --install ./*.deb; sessioncast setup --join ~/join");
    assert.equal(await keyOf(spare), await keyOf(server));
    const { text } = procedure(
      "config/manual/network-and-keys.md",
      "Staging and production",
      [0, 0],
    );
    await spare.run(`${codeIn(text, "systemctl")}
      rm -r ${codeIn(text, "/etc/")} ${codeIn(text, "/var/")}; sessioncast setup`);
    assert.notEqual(await keyOf(spare), await keyOf(server));
    await spare.run(stopSidecar);
  },

  async Problems({ site, server, code }) {
    // A restart clears the warnings that the earlier lines have caused.
    for (const each of site.servers) await each.run(applySettings);
    await prints(server, code("doctor"), new RegExp(code("no problems")));
    await server.run(`${redis} XADD queue '*' job 1`);
    await prints(server, code("doctor"), /commands_refused/);
    assert(!(await outputOf(server, code("doctor"))).includes(code("no problems")));
  },

  async "Logout rules"({ site, server, code }) {
    // A key behaves like a session only when its user comes back.
    const visit = async () => {
      for (let round = 0; round < 3; round++) await site.browse();
      await site.sendUsersHome();
    };
    const remark = /no\s+logout\s+rule/;
    await visit();
    assert.doesNotMatch(await outputOf(server, code("doctor")), remark);
    const [prefix = "", rule = ""] = secondSite.steps;
    const blog = `<?php session_save_path(session_save_path() . "${codeIn(prefix, "&")}"); ?>`;
    for (const each of site.servers) each.write("/srv/index.php", blog + crowdPage);
    await visit();
    await prints(server, code("doctor"), remark);
    for (const each of site.servers) {
      await writeSetting(each, "LOCAL_REDIS_LOGOUT_RULES", codeIn(rule, "="));
      await each.run(applySettings);
    }
    await visit();
    assert.doesNotMatch(await outputOf(server, code("doctor")), remark);
  },

  async NTP({ server, code }) {
    await startTimeService(server);
    assert.equal(await server.run(code("timedatectl")), "no");
    server.write("/srv/synchronized", "");
    assert.equal(await server.run(code("timedatectl")), code("yes"));
  },
};

test("each line of the checklist tells a sound site from a broken one", onRequest, async (t) => {
  const site = await ManualSite.open(t);
  for (const step of checklist.steps) {
    const [, title = ""] = /\*\*\[?([\w -]+)/.exec(step) ?? [];
    const check = lines[title] ?? assert.fail(`no test for ${step}`);
    const code = (part: string) =>
      codeIn(step, part).replace("PROMETHEUS", "app-4").replace("BACKUP", "backup");
    await t.test(title, () => check({ site, server: site.first, code }));
  }
});
