/**
 * Two ordinary events at once, on servers with the README's defaults, under traffic. Requests may
 * fail, since both servers may be away. But nobody is logged out, or logged in again.
 */
import { strict as assert } from "node:assert";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { Prng } from "../../../src/base/prng.ts";
import { schema } from "../../../src/configuration/configuration-schema.ts";
import { type BootedServer, withoutServers } from "../../support/servers/booted-server.ts";
import { built } from "../redis-apps/app-builds.ts";
import { Crowd, type Harm } from "./crowd.ts";
import { buildDeb } from "./deb.ts";
import {
  addition,
  allPairs,
  type End,
  type Pair,
  reboot,
  removal,
  type ServerEvent,
} from "./events.ts";
import { Fleet } from "./fleet.ts";
import { php } from "./stacks.ts";

const skip = !process.env.TEST_APPS && "TEST_APPS=1 runs whole apps";
const seed = Number(process.env.SEED ?? 1);
const wanted = new RegExp(process.env.PAIRS ?? "");
const firstNumber = Number(process.env.PAIRS_FROM ?? 1);
const budgetMs = Number(process.env.PAIRS_MINUTES ?? 60) * 60_000;
const packages = join(built, "packages");
/** For so long both events last together. That is enough for a node to take its peer for dead. */
const togetherMs = 5_000;
/** A change may wait for this long until it is written, and then for the device. */
const unwrittenMs = 2 * schema["sessions.flushMs"].default;

interface Site {
  readonly fleet: Fleet;
  readonly crowd: Crowd;
}

async function openSite(): Promise<Site> {
  const fleet = await Fleet.open();
  try {
    await fleet.install(packages);
    await fleet.resize(2);
  } catch (error) {
    await fleet.rack.close();
    throw error;
  }
  return { fleet, crowd: new Crowd(fleet.rack, new Prng(seed)) };
}

async function closeSite({ fleet, crowd }: Site): Promise<void> {
  await Promise.all([crowd.end(), fleet.rack.close()]);
}

/** Lets both events happen, tries all sessions, and returns the times of the crashes. */
async function play(
  { first, second, isOnOne }: Pair,
  { fleet, crowd }: Site,
  prng: Prng,
): Promise<number[]> {
  const crashesMs: number[] = [];
  const stage = { fleet, prng, crashed: () => void crashesMs.push(Date.now()) };
  const ends: End[] = [];
  const cleanUps: End[] = [];
  const begin = async (event: ServerEvent, server: BootedServer) => {
    const end = await event.begin(server, stage);
    if (end !== undefined) (event.isLasting ? cleanUps : ends).push(end);
  };
  const old = [...fleet.members];
  const one = first === addition ? fleet.spare : (prng.pick(old) ?? assert.fail());
  await begin(first, one);
  const others = old.filter((server) => server !== one);
  const other = isOnOne ? one : second === addition ? fleet.spare : (others[0] ?? assert.fail());
  // The second event comes in the first moments of the first one, or when the peers have noticed that.
  await pause(prng.fraction() * (prng.chance(0.5) ? 500 : togetherMs));
  if (isOnOne && first === reboot && !second.isOffline) await ends.pop()?.();
  await begin(second, other);
  for (const end of prng.chance(0.5) ? ends.reverse() : ends) await pause(togetherMs).then(end);
  await pause(togetherMs);
  await fleet.settle();
  await crowd.tryAll(fleet.members.size);
  for (const end of cleanUps) await end();
  return crashesMs;
}

async function tryPair(t: TestContext, pair: Pair, { fleet, crowd }: Site, prng: Prng) {
  const { first, second, isOnOne } = pair;
  // There are three servers, and one member has to stay.
  await fleet.resize(
    first !== second || isOnOne ? 2 : first === removal ? 3 : first === addition ? 1 : 2,
  );
  await crowd.tryAll(1);
  assert.deepEqual(crowd.report().harms, [], "the preparation harms nobody");
  const crashesMs = await play(pair, { fleet, crowd }, prng);
  const { harms, figures } = crowd.report();
  // No running server and no disk has what the only running sidecar did just before it crashed.
  const wasAlone = first.isAbsence && second.isAbsence && !isOnOne;
  const isExcused = ({ changedMs }: Harm) =>
    wasAlone && crashesMs.some((atMs) => Math.abs(atMs - changedMs) < unwrittenMs);
  const excused = harms.filter(isExcused).map(({ what }) => what);
  t.diagnostic(JSON.stringify({ ...figures, excused }));
  assert.deepEqual(
    harms.filter((harm) => !isExcused(harm)),
    [],
  );
}

test("pairs of events log nobody out or in again", { skip }, async (t) => {
  assert.equal(withoutServers() || php.prepare(), undefined);
  buildDeb(packages);
  const endMs = performance.now() + budgetMs;
  let site: Site | undefined;
  t.after(() => site && closeSite(site));
  const pairs = allPairs(new Prng(seed));
  for (const [at, pair] of pairs.entries()) {
    const name = `${at + 1}. ${pair.name}`;
    if (at + 1 < firstNumber || !wanted.test(name)) continue;
    if (performance.now() > endMs) {
      t.diagnostic(
        `time is up; for the rest of ${pairs.length}: SEED=${seed} PAIRS_FROM=${at + 1}`,
      );
      break;
    }
    site ??= await openSite();
    const used = site;
    await t.test(name, async (row) => {
      const since = `@${Math.floor(Date.now() / 1_000)}`;
      try {
        await tryPair(row, pair, used, new Prng(seed * 1_000 + at));
      } catch (error) {
        const logs = `journalctl --unit sessioncast --since ${since} -n 100 -o short-unix`;
        for (const server of used.fleet.servers)
          row.diagnostic(await server.run(logs).catch(String));
        // The next pair needs a site that is in order.
        site = undefined;
        await closeSite(used);
        throw error;
      }
    });
  }
});
