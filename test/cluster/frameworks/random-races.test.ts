/**
 * Two or three requests of one session read, assign and delete keys, or log out, in a random order on
 * two real nodes. A default store must end in a state that the plain store can reach too, or logged out.
 */
import assert from "node:assert/strict";
import { after, before, type TestContext, test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { MemoryStore } from "express-session";
import type { StoreOptions } from "../../../src/adapters/engine/store-options.ts";
import { Prng } from "../../../src/base/prng.ts";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import {
  type Framework,
  frameworks,
  onExpress,
  type Routes,
  type Site,
  serveExpress,
  shown,
} from "../../support/frameworks/framework-sites.ts";
import { ordersOf, shuffled } from "../../support/frameworks/race-orders.ts";
import { webFrameworks } from "../../support/frameworks/web-sites.ts";
import { ProcessCluster } from "../../support/processes/sidecar-process.ts";

type Values = Record<string, unknown>;
type Operation = readonly [
  kind: "assign" | "copy" | "delete" | "assignIf",
  key: string,
  other: string,
];

interface Request {
  readonly operations: readonly Operation[];
  readonly logsOut: boolean;
  readonly node: number;
}

interface Race {
  readonly requests: readonly Request[];
  /** Each request appears twice: it loads, and it saves. */
  readonly order: readonly number[];
  /** Whether saves that follow each other start together. */
  readonly overlapsSaves: boolean;
}

/** A change of the user is rare, as in real apps. */
const keys = ["user", ..."aaaabbbbcccc"];
const start = { user: "ada", a: 1, b: 2, anchor: true };
/** `RACE_SEEDS=N` runs more of them. */
const seeds = Array.from({ length: Number(process.env.RACE_SEEDS ?? 60) }, (_, at) => at + 1);

function raceOf(seed: number): Race {
  const prng = new Prng(seed);
  const pick = <T>(list: readonly T[]) => list[prng.below(list.length)] as T;
  const operation = (): Operation => [
    pick(["assign", "copy", "copy", "copy", "copy", "delete", "assignIf"] as const),
    pick(keys),
    pick(keys),
  ];
  const requests = Array.from({ length: 2 + prng.below(2) }, () => ({
    operations: Array.from({ length: prng.chance(0.1) ? 0 : 2 + prng.below(2) }, operation),
    logsOut: prng.chance(0.05),
    node: prng.below(2),
  }));
  const all = [...requests.keys()];
  // Saves can mix only if their requests overlap, so most races load all requests first.
  const order = prng.chance(0.7)
    ? [...all, ...shuffled(prng, all)]
    : shuffled(prng, [...all, ...all]);
  return { requests, order, overlapsSaves: prng.chance(0.5) };
}

function run({ operations }: Request, at: number, data: Values): Values {
  for (const [kind, key, other] of operations) {
    if (kind === "delete") delete data[key];
    else if (kind === "copy") data[key] = `${data[other]} in ${at}`;
    else if (kind === "assign" || data[other] !== undefined) data[key] = `by ${at}`;
  }
  return data;
}

/** The plain store: a request loads a copy, and saves all of it if it has changed. */
function plainOutcome(requests: readonly Request[], order: readonly number[]): Values {
  let stored: Values = start;
  const loaded = new Map<number, Values>();
  for (const at of order) {
    const before = loaded.get(at);
    const saved = before && run(requests[at] as Request, at, { ...before });
    if (saved === undefined) loaded.set(at, stored);
    else if (!isDeepStrictEqual(saved, before)) stored = saved;
  }
  return stored;
}

function isAllowed({ requests, order }: Race, outcome: unknown): boolean {
  if (requests.some(({ logsOut }) => logsOut)) return isDeepStrictEqual(outcome, {});
  return ordersOf(order).some((each) => isDeepStrictEqual(plainOutcome(requests, each), outcome));
}

/** Serves the sites, and returns a function that runs a race and gives what each site shows then. */
async function serve(open: (routes: Routes) => Promise<Site[]>) {
  let held: { request: Request; loaded: () => void; released: Promise<void> }[] = [];
  const sites = await open(async (path, session) => {
    if (path === "/start") Object.assign(session.data(), start);
    const at = Number(path.slice(1));
    const { request, loaded, released } = held[at] ?? {};
    if (request === undefined) return shown(session.data());
    loaded?.();
    await released;
    if (request.logsOut) await session.destroy();
    else run(request, at, session.data());
    return {};
  });
  return async ({ requests, order, overlapsSaves }: Race): Promise<unknown[]> => {
    const jar = new CookieJar();
    const visit = (node: number, path: string) => jar.copy().visit(sites[node]?.origin + path);
    await jar.visit(`${sites[0]?.origin}/start`);
    held = [];
    const saves = new Map<number, () => Promise<unknown>>();
    const saving: Promise<unknown>[] = [];
    for (const at of order) {
      const save = saves.get(at);
      if (save === undefined || !overlapsSaves) await Promise.all(saving);
      if (save !== undefined) {
        saving.push(save());
        continue;
      }
      const request = requests[at] as Request;
      const [load, release] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
      held[at] = { request, loaded: load.resolve, released: release.promise };
      const response = visit(request.node, `/${at}`);
      saves.set(at, async () => {
        release.resolve();
        const { status } = await response;
        // Fastify's plugin requires its stores to fail the save of a session that has ended.
        assert(status === 200 || requests.some(({ logsOut }) => logsOut));
      });
      await load.promise;
    }
    await Promise.all(saving);
    return Promise.all([0, 1].map(async (node) => (await visit(node, "/show")).body));
  };
}

let cluster: ProcessCluster;
let sockets: string[];

before(async () => {
  cluster = await ProcessCluster.sealed();
  const nodes = await Promise.all(["one", "two"].map((name) => cluster.add(name).start()));
  sockets = nodes.map(({ socket }) => socket);
  await cluster.converged(0);
});
after(() => cluster.close());

/** Returns the races after which a node shows a state that is not allowed. */
async function faultsOf(t: TestContext, framework: Framework, options: StoreOptions) {
  const stores = sockets.map((socket) =>
    framework.openStore({ socket, timeoutMs: 60_000, ...options }),
  );
  t.after(() => Promise.all(stores.map((store) => store.close())));
  const outcomesOf = await serve((routes) =>
    Promise.all(stores.map((store) => framework.serve(t, store, { routes }))),
  );
  const faults: object[] = [];
  for (const seed of seeds) {
    const race = raceOf(seed);
    const outcomes = await outcomesOf(race);
    if (!outcomes.every((each) => isAllowed(race, each))) faults.push({ seed, outcomes });
  }
  return faults;
}

for (const framework of [...frameworks, ...webFrameworks]) {
  // With `owner`, the other stores drop values at a change of the user, which the model of logins checks.
  const withOwner = framework.startsEmpty ? [{ owner: ({ user }: Values) => user as string }] : [];
  for (const options of [{}, ...withOwner] as StoreOptions[]) {
    test(`${framework.name} ${options.owner ? "with" : "without"} owner: no race mixes two saves`, async (t) => {
      assert.deepEqual(await faultsOf(t, framework, options), []);
    });
  }
}

test("the model describes express-session's own store", async (t) => {
  const store = new MemoryStore();
  const outcomesOf = await serve((routes) =>
    Promise.all([0, 1].map(() => serveExpress(t, store, { routes }))),
  );
  for (const seed of seeds) {
    const race = { ...raceOf(seed), overlapsSaves: false };
    if (race.requests.some(({ logsOut }) => logsOut)) continue;
    const expected = plainOutcome(race.requests, race.order);
    assert.deepEqual(await outcomesOf(race), [expected, expected], `seed ${seed}`);
  }
});

test("these races show the mixes that merging can make", async (t) => {
  assert.notDeepEqual(await faultsOf(t, onExpress, { merge: true }), []);
});
