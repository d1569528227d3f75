/**
 * A model of logins, and a driver that holds a real site against it. One browser and its copies send
 * random requests with any cookie that was ever issued, and may lose the response. A second request may
 * overlap a login: another click, a further step, a logout or a save.
 *
 * The model says exactly what each cookie reads. It describes the framework's own store, and is held
 * against that too. Our stores may differ only by the rules of "A new id at a login" in the manual,
 * so add a difference there before you add it here.
 */

import assert from "node:assert/strict";
import { Prng } from "../../../src/base/prng.ts";
import { formerOwnerName } from "../../../src/base/stored-names.ts";
import { CookieJar } from "./cookie-jar.ts";
import {
  type Framework,
  type FrameworkStore,
  onFastify,
  onKoa,
  type Routes,
  type SessionAccess,
  type Site,
  shown,
} from "./framework-sites.ts";
import { webFrameworks } from "./web-sites.ts";

type Values = Record<string, unknown>;

export const owner = ({ user }: { user?: string }) => user;

export const prefix = "shop";

/** The `loginGraceMs` of the apps that set it. */
export const graceMs = 4_000;

/** The app on this node has the framework's option `rolling`. */
export const rollingNode = 0;

export type StoreKind = "its own store" | "with owner" | "without owner";

/** "leave" has the steps of Passport's logout, and "switch" goes on with those of its login. */
const removesUser = ["forget", "leave", "switch"];
const savesFirst = ["saved-password", "leave", "switch"];
const logsIn = ["password", "saved-password", "switch"];
/** The two steps of a login that keeps the id. */
const inPlace = ["swap", "check"];
/** The last user mostly leaves a cart, so the next guest needs another key to add one. */
const keysOfVisits: Readonly<Record<string, string>> = { visit: "cart", "next-guest": "wish" };

/**
 * Leaves what an app of 0.4.0 may leave when the last user logs in and out again without a new id:
 * it writes the bare name of that user, and does not know the digests of the guests' values.
 */
export async function returnOnOlderApp({ client }: FrameworkStore, id: string): Promise<void> {
  const former = (await client.get(id))?.attributes[formerOwnerName];
  if (typeof former !== "string") return;
  await client.patch(id, { set: { [formerOwnerName]: former.split("\n")[0] }, ack: "all" });
}

/** A login as the manual has it for each framework, or with `keeps` a further step. */
export async function giveNewId(
  framework: Framework,
  session: SessionAccess,
  values: Values,
  keeps: boolean,
): Promise<void> {
  if (session.login !== undefined) return void (await session.login(values, keeps));
  const kept = keeps && framework.startsEmpty ? shown(session.data()) : {};
  await session.regenerate(keeps);
  Object.assign(session.data(), kept, values);
  await session.save();
}

/** What an app does at each step of a login. `stamp` makes the values of each request unique. */
export function loginRoutes(framework: Framework, store: FrameworkStore, kind: StoreKind): Routes {
  return async (path, session, gate) => {
    const [, action = "", stamp = "", user, hold] = path.split("/");
    const isStored = Object.keys(shown(session.data())).length > 0;
    if (isStored && /[37]b?$/.test(stamp)) await session.reload?.();
    if (hold === "loaded") await gate.pass();
    const known = session.data().user;
    const renew = (values: Values, keeps: boolean) => giveNewId(framework, session, values, keeps);
    const key = keysOfVisits[action];
    if (key) session.data()[key] = stamp;
    if (action === "older-app" && kind === "with owner") {
      await returnOnOlderApp(store, prefix + session.id());
    }
    if (removesUser.includes(action)) delete session.data().user;
    if (savesFirst.includes(action)) await session.save();
    if (action === "switch") await session.regenerate();
    if (action === "start" || action === "leave") await renew({ state: stamp }, false);
    if (logsIn.includes(action)) {
      // The flag is often the same as the previous user's, and is set before the id changes.
      session.data().needsCode = true;
      // No later login overwrites this key, so it shows wherever the values end up.
      await renew(
        { user, [stamp]: user, ...(framework.startsEmpty && { needsCode: true }) },
        false,
      );
    }
    if (action === "code" && known) await renew({ needsCode: false, secret: stamp }, true);
    if (action === "change" && known) {
      await renew({}, true);
      if (kind === "with owner") await store.destroyAll(String(known), { except: session.id() });
    }
    if (action === "swap" && isStored) Object.assign(session.data(), { user, needsCode: true });
    if (action === "check" && known) session.data().needsCode = false;
    if (inPlace.includes(action) && isStored) await session.save();
    if (action === "logout") await session.destroy();
    if (hold === "done") await gate.pass();
    return action === "logout" ? {} : shown(session.data());
  };
}

/** One session id. */
class Id {
  /** Undefined once the id is dead. */
  values: Values | undefined;
  lastUser: unknown;
  /** Whether it began with a new id for a login. Without `owner`, nothing else tells guests from users. */
  hasHadLogin = false;
  /** What guests have stored since the last user left. Undefined if there may have been another. */
  ofGuests: Values | undefined = {};
  /** Whether "log out everywhere" has spared it. */
  isSpared = false;
  /** Set while its tombstone names the sessions that have replaced it. */
  replaced: { atMs: number; by: Id[] } | undefined;

  constructor(values: Values, lastUser: unknown) {
    this.values = values;
    this.lastUser = values.user ?? lastUser;
  }
}

/** A session as a request has loaded it. */
type Loaded = Pick<Id, "lastUser" | "hasHadLogin" | "ofGuests"> & { values: Values };

/** What a request finds when it loads its session, which may be long before it acts. */
interface Opened {
  readonly loaded: Loaded | undefined;
  readonly isInGrace: boolean;
}

class Model {
  nowMs = 0;
  readonly #ids: Id[] = [];
  readonly #framework: Framework;
  readonly #keepsValues: boolean;
  readonly #ownsLogin: boolean;
  readonly #hasOwner: boolean;
  readonly #linksIds: boolean;
  readonly #graceMs: number;

  constructor({ framework, kind, loginGraceMs = 0 }: TwoApps) {
    this.#framework = framework;
    this.#keepsValues = !framework.startsEmpty;
    this.#ownsLogin = webFrameworks.includes(framework);
    this.#hasOwner = kind === "with owner";
    this.#linksIds = kind !== "its own store";
    this.#graceMs = loginGraceMs;
  }

  open(id: Id | undefined): Opened {
    const agoMs = this.nowMs - (id?.replaced?.atMs ?? Number.NEGATIVE_INFINITY);
    return {
      loaded: id?.values && { ...id, values: { ...id.values } },
      isInGrace: agoMs < this.#graceMs && heirsOf(id).length > 0,
    };
  }

  /** Returns the id whose cookie the response has to set, if any. */
  request(id: Id | undefined, click: Click, opened = this.open(id)): Id | "fails" | undefined {
    const [{ action, stamp, user }, { loaded, isInGrace }] = [click, opened];
    const values = id?.values;
    const known = loaded?.values.user;
    const isOvertaken = loaded !== undefined && values === undefined;
    if (removesUser.includes(action)) {
      for (const each of [values, loaded?.values]) delete each?.user;
      if (isOvertaken && known && this.#hasOwner) logOut(id);
    }
    const isFurtherStep = (action === "code" || action === "change") && known !== undefined;
    const isLogin = ["start", "leave", ...logsIn].includes(action);
    // This plugin requires its stores to refuse the second of two regenerations.
    if (isOvertaken && this.#framework === onFastify && (isLogin || isFurtherStep)) return "fails";
    const key = keysOfVisits[action];
    if (key && values) {
      const isOwn = !(key in values) || key in (id.ofGuests ?? {});
      values[key] = stamp;
      if (!known && isOwn) id.ofGuests &&= { ...id.ofGuests, [key]: stamp };
    } else if (key && !isOvertaken && !isInGrace) return this.#begin({ [key]: stamp });
    else if (action === "older-app" && this.#hasOwner && !known && id?.lastUser)
      id.ofGuests = undefined;
    else if (action === "swap" && id && loaded && Object.keys(loaded.values).length > 0) {
      const kept = this.#keepsValues ? this.#kept(user, loaded) : loaded.values;
      Object.assign(id, {
        values: { ...kept, user, needsCode: true },
        lastUser: user,
        ofGuests: {},
      });
    } else if (action === "check" && values && loaded && Object.keys(loaded.values).length > 0) {
      const isChanged = known !== undefined && loaded.values.needsCode !== false;
      // With `rolling`, Koa's store cannot tell the app's save from the automatic one.
      const isAsked =
        !this.#ownsLogin && !(this.#framework === onKoa && click.node === rollingNode);
      if ((isChanged || isAsked) && (!this.#hasOwner || values.user === known))
        id.values = { ...loaded.values, ...(isChanged && { needsCode: false }) };
    } else if (action === "logout" && loaded) logOut(id);
    else if (isLogin) return this.#replace(id, loaded, this.#logIn(id, click, loaded));
    else if (isFurtherStep && id && loaded) {
      const values = {
        ...loaded.values,
        ...(action === "code" && { needsCode: false, secret: stamp }),
      };
      const mayKeep = this.#mayKeep(id, loaded, [known]);
      const next = mayKeep ? this.#replace(id, loaded, this.#begin(values)) : undefined;
      if (action === "change" && this.#hasOwner) this.#endOthers(known, next);
      return next;
    }
    return undefined;
  }

  /** Returns the new session of a login, which may name no user. */
  #logIn(id: Id | undefined, { action, stamp, user }: Click, given: Loaded | undefined): Id {
    const namesUser = logsIn.includes(action);
    // A switch gets two new ids, the first without a user. React Router stores only the second.
    const isNamed = namesUser && (action !== "switch" || this.#framework.name === "React Router");
    const users = [given?.values.user, isNamed ? user : undefined];
    const loaded = this.#keepsValues && id && given && this.#mayKeep(id, given, users) && given;
    // Without `owner`, a web store takes each login but the first for another user's.
    const isDropped =
      this.#ownsLogin && !this.#hasOwner && (given?.hasHadLogin || action === "switch");
    const kept = loaded && !isDropped ? this.#kept(namesUser ? user : undefined, loaded) : {};
    if (namesUser) return this.#begin({ ...kept, user, [stamp]: user, needsCode: true });
    const next = this.#begin(
      { ...kept, state: stamp },
      this.#keepsValues ? given?.lastUser : undefined,
    );
    if (next.lastUser) next.ofGuests = undefined;
    return next;
  }

  /** Whether a new id may get the values that its request has loaded. `users` are those before and after. */
  #mayKeep(id: Id, loaded: Loaded, users: readonly unknown[]): boolean {
    if (!this.#ownsLogin || id.values !== undefined) return true;
    const wasGuest = this.#hasOwner ? loaded.lastUser === undefined : !loaded.hasHadLogin;
    if (wasGuest) return id.replaced !== undefined;
    if (successorsOf(id).some(({ isSpared }) => isSpared)) return false;
    const heirs = heirsOf(id);
    const isOther = ({ values }: Id) => this.#hasOwner && !users.includes(values?.user);
    return heirs.length > 0 && !heirs.some(isOther);
  }

  /** With `owner`, the values of another user are dropped. */
  #kept(user: string | undefined, { lastUser, ofGuests, values }: Loaded): Values {
    const isOther = this.#hasOwner && user !== undefined && (lastUser ?? user) !== user;
    return isOther ? { ...ofGuests } : values;
  }

  #begin(values: Values, lastUser?: unknown): Id {
    const id = new Id(values, lastUser);
    this.#ids.push(id);
    return id;
  }

  /** Only a request that has loaded an id adds a successor to it, and none does after a logout. */
  #replace(id: Id | undefined, loaded: Loaded | undefined, next: Id): Id {
    next.hasHadLogin = true;
    if (id === undefined || loaded === undefined) return next;
    if (this.#linksIds && (id.values || id.replaced))
      id.replaced = { atMs: this.nowMs, by: [...(id.replaced?.by ?? []), next] };
    id.values = undefined;
    return next;
  }

  /** A password change. No second click keeps a user's values by way of the spared session. */
  #endOthers(user: unknown, spared: Id | undefined): void {
    for (const each of this.#ids) {
      if (each !== spared && each.values?.user === user) each.values = undefined;
    }
    if (spared) spared.isSpared = true;
  }
}

/** The ids that have replaced this one, directly or through others. */
function successorsOf(id: Id | undefined): Id[] {
  return (id?.replaced?.by ?? []).flatMap((next) => [next, ...successorsOf(next)]);
}

function heirsOf(id: Id | undefined): Id[] {
  return successorsOf(id).filter(({ values }) => values !== undefined);
}

function logOut(id: Id | undefined): void {
  for (const each of id ? [id, ...successorsOf(id)] : [])
    Object.assign(each, { values: undefined, replaced: undefined });
}

interface Click {
  readonly action: string;
  readonly path: string;
  readonly stamp: string;
  readonly user: string;
  readonly node: number;
}

export interface Step extends Click {
  /** A second request with the same cookie, which the other node serves before the first has ended. */
  readonly second: (Click & { readonly loadsEarly: boolean }) | undefined;
  /** Which earlier cookie it replays, as a fraction of them; undefined: the browser's own. */
  readonly replay: number | undefined;
  readonly isLost: boolean;
  readonly pauseMs: number;
}

/** The steps that may follow each one. Uniform choices would rarely complete a login. */
const following: Readonly<Record<string, string>> = {
  visit: "login login login start swap",
  start: "login login logout",
  login: "code code change login login forget leave leave logout visit swap swap",
  code: "login change logout leave start forget visit",
  change: "login start logout visit",
  forget: "login start visit next-guest next-guest",
  leave: "login next-guest next-guest",
  "next-guest": "login login start older-app older-app swap",
  "older-app": "login login login next-guest",
  swap: "swap check code forget logout",
  check: "swap swap login",
  logout: "visit visit login",
};
/** The requests that may overlap a step which gets a new id, apart from a second click on it. */
const rivals = "leave password switch code logout forget visit".split(" ");
const stepsPerSeed = 12;
/** `LOGIN_SEEDS=N` runs more of them. */
export const seeds = Array.from(
  { length: Number(process.env.LOGIN_SEEDS ?? 16) },
  (_, at) => at + 1,
);

export function* stepsOf(seed: number): Generator<Step> {
  const prng = new Prng(seed);
  const pick = (words: readonly string[]) => words[prng.below(words.length)] ?? "";
  let stage = "logout";
  for (let index = 0; index < stepsPerSeed; index++) {
    // A double click has the most rules when there is a cart to keep.
    const doubleChance = stage === "visit" ? 0.7 : 0.45;
    const likelyUser = /guest|older/.test(stage) ? "eve" : "ada";
    stage = pick(following[stage]?.split(" ") ?? []);
    const action = stage === "login" ? pick(["password", ...logsIn]) : stage;
    const click = (stamp: string, action: string) => {
      const user = `${prng.chance(0.6) ? likelyUser : "bob"}${seed}`;
      return { action, stamp, user, path: `/${action}/${stamp}/${user}` };
    };
    const isDouble = /login|start|leave|code|change|swap/.test(stage) && prng.chance(doubleChance);
    const rival = prng.chance(0.4) ? action : pick(rivals);
    const other = action === "swap" ? "check" : rival;
    const first = click(`${seed}-${index}`, action);
    const second = isDouble
      ? { ...click(`${seed}-${index}b`, other), loadsEarly: prng.chance(0.75) }
      : undefined;
    const node = prng.below(2);
    yield {
      ...first,
      node,
      second: second && { ...second, node: 1 - node },
      replay: prng.chance(/code|change|forget|guest|older/.test(action) ? 0.1 : 0.35)
        ? Math.sqrt(prng.fraction())
        : undefined,
      isLost: prng.chance(0.15),
      pauseMs: prng.chance(0.1) ? graceMs + 1_000 : 0,
    };
  }
}

function stepOf(action: string, user: string, more: Partial<Step> = {}): Step {
  const click = { action, stamp: action, user, path: `/${action}/${action}/${user}`, node: 0 };
  return { ...click, second: undefined, replay: undefined, isLost: false, pauseMs: 0, ...more };
}

/** A step that another request overlaps, which has loaded the session before. */
function overlapped(action: string, user: string, rival: string, rivalUser = user): Step {
  const path = `/${rival}/rival/${rivalUser}`;
  const second = { action: rival, stamp: "rival", user: rivalUser, path, node: 1 };
  return stepOf(action, user, { second: { ...second, loadsEarly: true } });
}

/** Stories that only one seed in hundreds tells. */
export const rareStories: readonly (readonly Step[])[] = [
  // Each kind of request overlaps a guest's login, a further step, a password change and another user's login.
  ...["password", "code", "logout", "forget", "visit"].flatMap((rival) => [
    [stepOf("visit", "ada"), overlapped("password", "ada", rival)],
    ...["code", "change", "switch"].map((action) => [
      ...["visit", "password"].map((each) => stepOf(each, "ada")),
      overlapped(action, "bob", rival, "ada"),
    ]),
  ]),
  // The two clicks of a login name different users, and both have loaded the guest's cart.
  [stepOf("visit", "ada"), overlapped("password", "ada", "password", "bob")],
  // A login changes a value of the last user before it names the next, who was a guest.
  [
    ...["password", "code", "forget"].map((action) => stepOf(action, "ada")),
    ...["next-guest", "password"].map((action) => stepOf(action, "eve")),
  ],
  // The second step of one user's login ends after the first step of the next one's.
  [stepOf("password", "ada"), overlapped("swap", "bob", "check", "ada")],
  // The response to a login is lost, and the browser returns before and after the grace period ends.
  [
    stepOf("visit", "ada"),
    stepOf("password", "ada", { isLost: true }),
    stepOf("visit", "ada", { isLost: true }),
    stepOf("visit", "ada", { pauseMs: graceMs }),
    stepOf("logout", "ada"),
  ],
];

export interface TwoApps {
  readonly framework: Framework;
  readonly kind: StoreKind;
  readonly loginGraceMs?: number;
  readonly sites: readonly Site[];
  /** Moves the clocks of the apps and their sidecars. */
  pass(ms: number): void;
}

/** Sends the clicks of a step, each with a copy of the cookies. */
async function send(sites: readonly Site[], { node, path, second }: Step, cookies: CookieJar) {
  const [near, far] = [sites[node], sites[1 - node]] as [Site, Site];
  const visit = async ({ origin }: Site, path: string) => {
    const jar = cookies.copy();
    return { jar, ...(await jar.visit(origin + path)) };
  };
  const hold = async (site: Site, path: string) => {
    const [arrival, response] = [site.gate.arrival(), visit(site, path)];
    await Promise.race([arrival, response]);
    return () => {
      site.gate.release();
      return response;
    };
  };
  if (second === undefined) return [await visit(near, path)];
  const endSecond = second.loadsEarly ? await hold(far, `${second.path}/loaded`) : undefined;
  const endFirst = await hold(near, `${path}/done`);
  const overtaking = await (endSecond?.() ?? visit(far, second.path));
  return [await endFirst(), overtaking];
}

/** Runs one seed. After each step, every cookie has to read just what the model says. */
export async function checkLogins(
  apps: TwoApps,
  seed: number,
  steps: Iterable<Step> = stepsOf(seed),
): Promise<void> {
  const { framework, kind, sites, pass } = apps;
  const model = new Model(apps);
  let browser: { jar: CookieJar; id: Id | undefined } = { jar: new CookieJar(), id: undefined };
  const issued = [browser];
  const story = [`seed ${seed}:`];
  for (const given of steps) {
    // In a plain store, what a late save or logout does depends on the framework.
    const isOpen =
      kind === "its own store" && /check|visit|forget|logout/.test(given.second?.action ?? "");
    const step = isOpen ? { ...given, second: undefined } : given;
    pass(step.pauseMs);
    model.nowMs += step.pauseMs;
    const sent = issued[Math.floor((step.replay ?? 1) * issued.length)] ?? browser;
    const { second } = step;
    const early = second?.loadsEarly ? model.open(sent.id) : undefined;
    const isKept = sent === browser && !step.isLost;
    story.push(`+${step.pauseMs} ms, cookie ${issued.indexOf(sent)}: ${step.path}`);
    for (const [at, { jar, status }] of (await send(sites, step, sent.jar)).entries()) {
      const [click, opened] = at > 0 && second ? [second, early] : [step];
      if (at > 0) story.push(`  meanwhile${opened ? ", loaded before" : ""}: ${click.path}`);
      const outcome = model.request(sent.id, click, opened);
      assert.equal(status, outcome === "fails" ? 500 : 200, story.join("\n"));
      const id = outcome === "fails" ? undefined : outcome;
      const [before, after] = [sent.jar, jar].map((each) => each.value(framework.cookieName));
      assert.equal(after !== undefined && after !== before, id !== undefined, story.join("\n"));
      if (id === undefined) continue;
      story.push(`  sets cookie ${issued.push({ jar, id }) - 1}`);
      if (isKept) browser = issued.at(-1) ?? browser;
    }
    const reads = issued.map(({ jar }) => jar.copy().visit(`${sites[1 - step.node]?.origin}/show`));
    for (const [at, { body }] of (await Promise.all(reads)).entries()) {
      const values = issued[at]?.id?.values ?? {};
      const fault = `cookie ${at} reads ${JSON.stringify(body)}, not ${JSON.stringify(values)}`;
      assert.deepEqual(body, values, [...story, fault].join("\n"));
    }
  }
}
