/**
 * A day in an hour: what happens to servers in a day, one thing after another in an order that a
 * seed decides. Nobody is logged out or in again, no page takes 10 s, and memory levels off. Pages
 * may fail meanwhile, since a balancer must not repeat a POST; `under-traffic.test.ts` judges that.
 */
import { strict as assert } from "node:assert";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { Prng } from "../../../src/base/prng.ts";
import { median } from "../../bench/measure.ts";
import { type BootedServer, withoutServers } from "../../support/servers/booted-server.ts";
import { built } from "../redis-apps/app-builds.ts";
import { Crowd } from "./crowd.ts";
import { expressPort, installSite, openFleet } from "./day-site.ts";
import { buildDeb } from "./deb.ts";
import { reboot, restart, type ServerEvent, upgrade } from "./events.ts";
import { type Fleet, mainPid } from "./fleet.ts";
import { serving } from "./server-site.ts";
import { php } from "./stacks.ts";

const skip = !process.env.TEST_APPS && "TEST_APPS=1 runs whole apps";
const seed = Number(process.env.SEED ?? 1);
const dayMs = Number(process.env.DAY_MINUTES ?? 60) * 60_000;
/** The number of sessions has levelled off after a third of the day. */
const idleMs = dayMs / 6;
const browsers = 8;
const newUsersPerSecond = 4;
const calmMsMax = 30_000;
const pageMsMax = 10_000;
/** How much more memory the last third of the day may take than the second. */
const growthMax = 1.05;

function stallOf(name: string, leastSeconds: number, mostSeconds: number): ServerEvent {
  return {
    name,
    async begin(server, { prng }) {
      const seconds = leastSeconds * (mostSeconds / leastSeconds) ** prng.fraction();
      await server.run(`pid=${mainPid}; kill -STOP $pid; sleep ${seconds}; kill -CONT $pid`);
      return undefined;
    },
  };
}

const stall = stallOf("stall", 0.2, 6);
/** The watchdog would replace a sidecar that stalls for 30 s. */
const longStall = stallOf("long stall", 6, 25);

async function pauseServer(server: BootedServer, ms: number): Promise<undefined> {
  server.setPaused(true);
  await pause(ms);
  server.setPaused(false);
}

const shortPause: ServerEvent = {
  name: "short pause",
  begin: (server, { prng }) => pauseServer(server, 5_000 * prng.fraction()),
};

/** A page that a paused server has accepted would wait with any store, so the balancer avoids it. */
const longPause: ServerEvent = {
  name: "long pause",
  async begin(server, { fleet, prng }) {
    const nft = (rules: string) =>
      execFileSync("nsenter", ["-n", "-t", `${fleet.rack.switchPid}`, "nft", rules]);
    nft(`add table ip away; add chain ip away out { type filter hook output priority 0; }
      add rule ip away out ip daddr ${server.address} tcp flags syn reject with tcp reset`);
    await server.until("! ss -Htn state established '( sport = 3000 or sport = 3001 )' | grep .");
    await pauseServer(server, 5_000 + 55_000 * prng.fraction());
    nft("delete table ip away");
    return undefined;
  },
};

const interruptions = [stall, stall, longStall, shortPause, longPause];
const restarts = [restart, restart, upgrade, upgrade, reboot];

/** Lets something happen to one server. The first sidecar is never restarted, so that it ages. */
async function disturb(fleet: Fleet, prng: Prng) {
  const event = prng.pick([...interruptions, ...restarts]) ?? assert.fail();
  const server = prng.pick(fleet.servers.slice(restarts.includes(event) ? 1 : 0)) ?? assert.fail();
  const end = await event.begin(server, { fleet, prng, crashed() {} });
  await end?.();
  await fleet.settle();
  await serving(server, expressPort);
  return { event, server };
}

/** Returns an id of each server's running sidecar, which changes with each start. */
function startsOf({ servers }: Fleet): Promise<string[]> {
  const show = "systemctl show --value --property InvocationID sessioncast";
  return Promise.all(servers.map((server) => server.run(show)));
}

async function residentMiB(server: BootedServer): Promise<number> {
  return Math.round(Number(await server.run(`ps -o rss= ${mainPid}`)) / 1_024);
}

test("a day of stalls, pauses, restarts and upgrades logs nobody out or in again", {
  skip,
}, async (t) => {
  assert.equal(withoutServers() || php.prepare(), undefined);
  const packages = join(built, "packages");
  buildDeb(packages);
  const fleet = await openFleet();
  const crowds = new Map<string, Crowd>();
  t.after(() => Promise.all([...crowds.values()].map((crowd) => crowd.end())));
  t.after(() => fleet.rack.close());
  for (const [app, directory] of Object.entries(await installSite(fleet, packages, idleMs))) {
    const crowd = new Crowd({ directory }, new Prng(seed * 10 + crowds.size), browsers);
    crowd.addOccasionalUsers(newUsersPerSecond, idleMs / 2);
    crowds.set(app, crowd);
  }
  const [aged = assert.fail()] = fleet.servers;
  let starts = await startsOf(fleet);
  const thirds: number[][] = [[], [], []];
  const prng = new Prng(seed);
  const beganMs = Date.now();
  for (let number = 1; Date.now() < beganMs + dayMs; number++) {
    await t.test(`event ${number}`, async (row) => {
      const fromMs = Date.now();
      const { event, server } = await disturb(fleet, prng);
      // As the guide for PHP says, a user whose page holds a lock there waits for the sidecar.
      const lockedMsMax = event === longStall ? Date.now() - fromMs + 3_000 : 0;
      await pause(calmMsMax * prng.fraction());
      for (const crowd of crowds.values()) await crowd.tryAll(1);
      const mib = await Promise.all(fleet.servers.map(residentMiB));
      thirds[Math.min(2, Math.floor((3 * (Date.now() - beganMs)) / dayMs))]?.push(mib[0] ?? 0);
      const reports = Array.from(crowds, ([app, crowd]) => ({ app, ...crowd.report() }));
      row.diagnostic(`${event.name} of ${server.name}: ${JSON.stringify({ mib, reports })}`);
      const faults = reports.filter(({ app, harms, figures }) => {
        const msMax = Math.max(pageMsMax, app === "PHP" ? lockedMsMax : 0);
        return harms.length > 0 || figures.writesLost > 0 || figures.slowestMs >= msMax;
      });
      const logs = `journalctl --unit sessioncast --since @${Math.floor(fromMs / 1_000)} -n 60 -o short-unix`;
      for (const each of faults.length > 0 ? fleet.servers : [])
        row.diagnostic(await each.run(logs).catch(String));
      const before = starts;
      starts = await startsOf(fleet);
      const restarted = fleet.servers.filter((_, at) => starts[at] !== before[at]);
      assert.deepEqual(
        restarted.map(({ name }) => name),
        restarts.includes(event) ? [server.name] : [],
      );
      assert.deepEqual(faults, []);
    });
  }
  const [, second = 0, last = 0] = thirds.map(median);
  const { sessions } = JSON.parse(await aged.run("sessioncast stats --json"));
  t.diagnostic(`${aged.name} has ${sessions.count} sessions; ${second} and then ${last} MiB`);
  assert(last <= growthMax * second, "its memory levels off");
});
