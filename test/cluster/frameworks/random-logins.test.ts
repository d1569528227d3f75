/**
 * Two or three requests of one browser log in, take a further step, log out or save, in a random order on
 * two real nodes. The browser drops the response to the first click of a double click. Each store must end
 * in a state that its plain store can reach too, or in which a logout has held.
 *
 * Each value names the user for whom it was stored, so it shows wherever it passes to another.
 */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { MemoryStore } from "express-session";
import { Prng } from "../../../src/base/prng.ts";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import {
  type Framework,
  frameworks,
  onExpress,
  onFastify,
  type Routes,
  type Site,
  serveExpress,
  shown,
} from "../../support/frameworks/framework-sites.ts";
import { giveNewId, owner } from "../../support/frameworks/login-model.ts";
import { ordersOf, shuffled } from "../../support/frameworks/race-orders.ts";
import { webFrameworks } from "../../support/frameworks/web-sites.ts";
import { ProcessCluster } from "../../support/processes/sidecar-process.ts";

type Values = Record<string, unknown>;

interface Request {
  /** "forget" is a save that removes the user. */
  readonly action: "login" | "step" | "logout" | "forget" | "save";
  /** Who logs in. */
  readonly user: string;
  readonly node: number;
}

interface Race {
  /** Whose session the requests share. */
  readonly of: "guest" | "ada";
  readonly requests: readonly Request[];
  /** Whether the second request repeats the first, whose response the browser then drops. */
  readonly isDoubleClick: boolean;
  /** Each request appears twice: it loads, and it acts. */
  readonly order: readonly number[];
  /** Whether requests that act one after the other start together. */
  readonly overlaps: boolean;
}

interface Stack {
  readonly framework: Framework;
  readonly hasOwner: boolean;
}

/** What the cookie from before the race reads, and the new cookie of each response that has one. */
interface Outcome {
  readonly old: Values;
  readonly issued: readonly (Values | undefined)[];
}

/** `RACE_SEEDS=N` runs more of them. */
const seeds = Array.from({ length: Number(process.env.RACE_SEEDS ?? 60) }, (_, at) => at + 1);

function raceOf(seed: number): Race {
  const prng = new Prng(seed);
  const pick = <T>(list: readonly T[]) => list[prng.below(list.length)] as T;
  const of = prng.chance(0.3) ? "guest" : "ada";
  const request = (actions: readonly Request["action"][]): Request => ({
    action: pick(actions.filter((each) => of === "ada" || !/step|forget/.test(each))),
    user: pick(["ada", "ada", "bob"]),
    node: prng.below(2),
  });
  const other = () => request(["login", "step", "logout", "logout", "forget", "save"]);
  const [first, isDoubleClick] = [request(["login", "step"]), prng.chance(0.4)];
  const second = isDoubleClick ? { ...first, node: prng.below(2) } : other();
  const requests = [first, second, ...(prng.chance(0.5) ? [other()] : [])];
  const all = [...requests.keys()];
  const order = prng.chance(0.7)
    ? [...all, ...shuffled(prng, all)]
    : shuffled(prng, [...all, ...all]);
  return { of, requests, isDoubleClick, order, overlaps: prng.chance(0.5) };
}

const startOf = (of: Race["of"]): Values =>
  of === "ada" ? { user: of, start: of } : { start: of };

/** The loaded values that a login of `user` keeps when no other request disturbs it. */
function keptAtLogin({ framework, hasOwner }: Stack, race: Race, loaded: Values, user: string) {
  const isWeb = webFrameworks.includes(framework);
  if (framework.startsEmpty || (isWeb && !hasOwner && race.of !== "guest")) return {};
  const isKept = ([, whose]: [string, unknown]) => !hasOwner || whose === user || whose === "guest";
  return Object.fromEntries(Object.entries(loaded).filter(isKept));
}

/** The plain store: a request loads a copy, and saves all of it whatever has happened since. */
function plainOutcome(
  stack: Stack,
  race: Race,
  order: readonly number[],
  start = startOf(race.of),
): Outcome {
  let old: Values | undefined = start;
  const issued: (Values | undefined)[] = race.requests.map(() => undefined);
  const copies = new Map<number, Values | undefined>();
  for (const at of order) {
    if (!copies.has(at)) {
      copies.set(at, old);
      continue;
    }
    const [{ action, user }, loaded] = [race.requests[at] as Request, copies.get(at)];
    const { user: known, ...others }: Values = loaded ?? {};
    const changed: Values = { ...loaded, [at]: known ?? "guest" };
    if (action === "login")
      issued[at] = { ...keptAtLogin(stack, race, loaded ?? {}, user), user, [at]: user };
    if ((action === "step" && known) || (action === "save" && !loaded)) issued[at] = changed;
    if (loaded === undefined) continue;
    if (issued[at] || action === "logout") old = undefined;
    if (action === "save") old = changed;
    if (action === "forget" && known) old = others;
  }
  return { old: old ?? {}, issued };
}

/** Serves the sites, and returns a function that runs a race. */
async function serve(framework: Framework, open: (routes: Routes) => Promise<Site[]>) {
  let held: { onLoad: (values: Values) => void; released: Promise<void> }[] = [];
  const sites = await open(async (path, session) => {
    const [, action, name = "", user] = path.split("/");
    const waiting = held[Number.parseInt(name, 10)];
    const known = session.data().user;
    waiting?.onLoad({ ...shown(session.data()) });
    await waiting?.released;
    if (action === "login") await giveNewId(framework, session, { user, [name]: user }, false);
    if (action === "step" && known) await giveNewId(framework, session, { [name]: known }, true);
    if (action === "save") session.data()[name] = known ?? "guest";
    if (action === "forget") delete session.data().user;
    if (action === "logout") await session.destroy();
    return action === "show" ? shown(session.data()) : {};
  });
  const visit = (jar: CookieJar, path: string, node = 0) => jar.visit(sites[node]?.origin + path);
  const read = async (jar: CookieJar) => {
    const [one, other] = await Promise.all([0, 1].map((node) => visit(jar.copy(), "/show", node)));
    assert.deepEqual(one?.body, other?.body, "the two nodes differ");
    return one?.body as Values;
  };

  return async ({ of, requests, isDoubleClick, order, overlaps }: Race) => {
    const first = new CookieJar();
    await visit(first, of === "ada" ? "/login/start/ada" : "/save/start");
    const isChanged = (jar: CookieJar) =>
      jar.value(framework.cookieName) !== first.value(framework.cookieName);
    const jars = requests.map(() => first.copy());
    const [loaded, failed] = [[] as Values[], [] as boolean[]];
    const acts = new Map<number, () => Promise<void>>();
    const acting: Promise<void>[] = [];
    let browser = first;
    held = [];
    for (const at of order) {
      const act = acts.get(at);
      if (act === undefined || !overlaps) await Promise.all(acting);
      if (act !== undefined) {
        acting.push(act());
        continue;
      }
      const [{ action, user, node }, jar] = [requests[at] as Request, jars[at] as CookieJar];
      const [load, release] = [Promise.withResolvers<Values>(), Promise.withResolvers<void>()];
      held[at] = { onLoad: load.resolve, released: release.promise };
      const response = visit(jar, `/${action}/${at}/${user}`, node);
      acts.set(at, async () => {
        release.resolve();
        const { status, body } = await response;
        failed[at] = status !== 200;
        // This plugin requires its stores to fail a request whose session has ended meanwhile.
        if (failed[at]) assert.deepEqual([framework, body], [onFastify, { code: "ENOENT" }]);
        if (isChanged(jar) && !(isDoubleClick && at === 0)) browser = jar;
      });
      loaded[at] = await load.promise;
    }
    await Promise.all(acting);
    const isIssued = (jar: CookieJar) => isChanged(jar) && !!jar.value(framework.cookieName);
    const issued = await Promise.all(jars.map((jar) => (isIssued(jar) ? read(jar) : undefined)));
    const outcome: Outcome = { old: await read(first), issued };
    // The next visitor opens the login form at once, and logs in.
    await visit(browser, "/save/form");
    const form = await read(browser);
    await visit(browser, "/login/next/eve", 1);
    return { outcome, loaded, failed, form, next: await read(browser) };
  };
}

type Result = Awaited<ReturnType<Awaited<ReturnType<typeof serve>>>>;

/** Returns the rules that a race has broken. */
function faultsOf(stack: Stack, race: Race, { outcome, loaded, failed, form, next }: Result) {
  const [{ framework, hasOwner }, { requests, order }] = [stack, race];
  const isWeb = webFrameworks.includes(framework);
  const [loadsAt, actsAt] = [
    (at: number) => order.indexOf(at),
    (at: number) => order.lastIndexOf(at),
  ];
  /** The requests with one of these actions that have loaded the session, and its user if they need one. */
  const early = (actions: RegExp) =>
    [...requests.entries()]
      .filter(([at, { action }]) => actions.test(action) && "start" in (loaded[at] ?? {}))
      .filter(([at, { action }]) => !/step|forget/.test(action) || loaded[at]?.user)
      .map(([at]) => at);
  const [renewals, logouts] = [early(/login|step/), early(hasOwner ? /logout|forget/ : /logout/)];
  const firstLogoutAt = Math.min(...logouts.map(actsAt));

  /** A logout has ended the session of this request, or has left a web store's login only its own values. */
  const isLoggedOut = (values: Values, at: number) => {
    const { action, user } = requests[at] as Request;
    const allowed = [{}, ...(isWeb && action === "login" ? [{ user, [at]: user }] : [])];
    const isOverlapped = logouts.length > 0 && renewals.includes(at);
    return isOverlapped && allowed.some((each) => isDeepStrictEqual(values, each));
  };
  const isReached = (plain: Outcome) =>
    isDeepStrictEqual(plain.old, outcome.old) &&
    outcome.issued.every(
      (values, at) =>
        failed[at] || isLoggedOut(values ?? {}, at) || isDeepStrictEqual(values, plain.issued[at]),
    );
  const isOwn = (values: Values | undefined) =>
    !values?.user || Object.values(values).every((of) => of === "guest" || of === values.user);
  const isEnded = early(/logout/).length > 0 || renewals.some((at) => outcome.issued[at]);
  const isOneUser = requests.every(({ action, user }) => action !== "login" || user === "ada");
  const undisturbed = (at: number) => plainOutcome(stack, race, [at, at], loaded[at]).issued[at];

  const rules = {
    "the plain store can reach this state, or a logout has held": ordersOf(order).some((each) =>
      isReached(plainOutcome(stack, race, each)),
    ),
    "a replaced or destroyed id stays dead": !isEnded || isDeepStrictEqual(outcome.old, {}),
    "a logout ends the logins that have replaced its id":
      race.overlaps ||
      logouts.length === 0 ||
      renewals
        .filter((at) => actsAt(at) < firstLogoutAt)
        .every((at) => isDeepStrictEqual(outcome.issued[at] ?? {}, {})),
    "in a web store, no value that was loaded before a logout outlives it":
      !isWeb ||
      logouts.length === 0 ||
      renewals.every((at) => loadsAt(at) > firstLogoutAt || !outcome.issued[at]?.start),
    "without a logout, each click of one user keeps what it has loaded":
      early(/logout|forget/).length > 0 ||
      (!isOneUser && race.of === "ada") ||
      renewals.every((at) => failed[at] || isDeepStrictEqual(outcome.issued[at], undisturbed(at))),
    "the first request to act does not fail":
      race.overlaps || !failed[order.find((at, index) => index === actsAt(at)) ?? 0],
    // Koa's own stores pass the values on too, and only `owner` shows the change.
    "no user gets another's values":
      (!hasOwner && !isWeb && !framework.startsEmpty) || [...outcome.issued, next].every(isOwn),
    "the next form and login work": "form" in form && next.user === "eve",
  };
  return Object.entries(rules).flatMap(([rule, holds]) => (holds ? [] : rule));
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

for (const framework of [...frameworks, ...webFrameworks]) {
  for (const hasOwner of [true, false]) {
    test(`${framework.name} ${hasOwner ? "with" : "without"} owner: no race of logins breaks a rule`, async (t) => {
      const options = { timeoutMs: 60_000, ...(hasOwner && { owner }) };
      const stores = sockets.map((socket) => framework.openStore({ socket, ...options }));
      t.after(() => Promise.all(stores.map((store) => store.close())));
      const run = await serve(framework, (routes) =>
        Promise.all(stores.map((store) => framework.serve(t, store, { routes }))),
      );
      const broken: string[] = [];
      for (const seed of seeds) {
        const race = raceOf(seed);
        const result = await run(race);
        const faults = faultsOf({ framework, hasOwner }, race, result);
        if (faults.length > 0) broken.push(JSON.stringify({ seed, faults, race, result }));
      }
      assert.equal(broken.length, 0, broken.join("\n"));
    });
  }
}

test("the plain outcome is that of express-session's own store, which breaks the rules", async (t) => {
  const [store, stack] = [new MemoryStore(), { framework: onExpress, hasOwner: false }];
  const run = await serve(onExpress, (routes) =>
    Promise.all([0, 1].map(() => serveExpress(t, store, { routes }))),
  );
  const broken = new Set<string>();
  for (const seed of seeds) {
    const race = { ...raceOf(seed), overlaps: false };
    const result = await run(race);
    assert.deepEqual(result.outcome, plainOutcome(stack, race, race.order), `seed ${seed}`);
    for (const rule of faultsOf(stack, race, result)) broken.add(rule);
  }
  assert.deepEqual([...broken].sort(), [
    "a logout ends the logins that have replaced its id",
    "a replaced or destroyed id stays dead",
  ]);
});
