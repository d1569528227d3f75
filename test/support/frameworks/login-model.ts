/**
 * A model of logins, and a driver that holds a real site against it. One browser and its copies send
 * random requests with any cookie that was ever issued, and may lose the response or click twice,
 * also once to log in and once to log out.
 *
 * The model says exactly what each cookie reads. It describes the framework's own store, and is held
 * against that too. Our stores may differ only by the rules of "A new id at a login" in the manual,
 * so add a difference there before you add it here.
 */

import assert from "node:assert/strict";
import { limits } from "../../../src/adapters/limits.ts";
import { Prng } from "../../../src/base/prng.ts";
import { formerOwnerName } from "../../../src/base/stored-names.ts";
import { CookieJar } from "./cookie-jar.ts";
import {
  type Framework,
  type FrameworkStore,
  onFastify,
  type Routes,
  type Site,
  shown,
} from "./framework-sites.ts";
import { webFrameworks } from "./web-sites.ts";

type Values = Record<string, unknown>;

export const owner = ({ user }: { user?: string }) => user;

export const prefix = "shop";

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

/** What an app does at each step of a login. `stamp` makes the values of each request unique. */
export function loginRoutes(framework: Framework, store: FrameworkStore, kind: StoreKind): Routes {
  return async (path, session, gate) => {
    const [, action = "", stamp = "", user, hold] = path.split("/");
    const isStored = Object.keys(shown(session.data())).length > 0;
    if (isStored && /[37]b?$/.test(stamp)) await session.reload?.();
    if (hold === "loaded") await gate.pass();
    const known = session.data().user;
    const renew = async (values: Values, keeps: boolean) => {
      if (session.login !== undefined) return void (await session.login(values, keeps));
      const kept = keeps && framework.startsEmpty ? shown(session.data()) : {};
      await session.regenerate(keeps);
      Object.assign(session.data(), kept, values);
      await session.save();
    };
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
  /** Set when a login replaces it. `guest` has its values if it never had a user. */
  replaced: { atMs: number; by: Id[]; guest: Values | undefined } | undefined;
  /** Whether its new id may have been that of a logout. */
  isGraceOver = false;
  twins: Id[] = [];
  /** The dead id in whose place it began. Only the app on that node knows this. */
  missed: { id: Id; node: number } | undefined;

  constructor(values: Values, lastUser: unknown) {
    this.values = values;
    this.lastUser = values.user ?? lastUser;
  }
}

/** A session as a request has loaded it. */
type Loaded = Pick<Id, "lastUser" | "hasHadLogin" | "ofGuests"> & { values: Values };

function load(id: Id | undefined): Loaded | undefined {
  return id?.values && { ...id, values: { ...id.values } };
}

class Model {
  nowMs = 0;
  readonly #ids: Id[] = [];
  /** The requests in progress that may be a logout, with their new ids. */
  readonly #leaving: [sent: Id, own: Id, node: number][] = [];
  readonly #name: string;
  readonly #keepsValues: boolean;
  readonly #ownsLogin: boolean;
  readonly #hasOwner: boolean;
  readonly #isOnlyGuestsKept: boolean;
  readonly #linksIds: boolean;

  constructor(framework: Framework, kind: StoreKind) {
    this.#name = framework.name;
    this.#keepsValues = !framework.startsEmpty;
    this.#ownsLogin = webFrameworks.includes(framework);
    this.#hasOwner = kind === "with owner";
    this.#isOnlyGuestsKept = this.#ownsLogin && !this.#hasOwner;
    this.#linksIds = kind !== "its own store";
  }

  /** What a request finds when it loads its session, which may be long before it acts. */
  open(id: Id | undefined): { loaded: Loaded | undefined; isDead: boolean } {
    return { loaded: load(id), isDead: !id?.values && this.#inGraceOf(id).length === 0 };
  }

  /** Returns the id whose cookie the response has to set, if any. */
  request(id: Id | undefined, click: Click, { loaded, isDead } = this.open(id)): Id | undefined {
    const { action, stamp, node } = click;
    const values = id?.values;
    // With a dead id, a save begins a new session, unless the store skips empty ones.
    const savesEmpty = !this.#ownsLogin || this.#name === "React Router";
    const isUnrelated = isDead && savesEmpty && savesFirst.includes(action);
    const isGuest = !loaded?.values.user;
    if (removesUser.includes(action)) for (const each of [id, loaded]) delete each?.values?.user;
    const key = keysOfVisits[action];
    if (key && values) {
      const isOwn = !(key in values) || key in (id.ofGuests ?? {});
      values[key] = stamp;
      if (isGuest && isOwn) id.ofGuests &&= { ...id.ofGuests, [key]: stamp };
    } else if (key && this.#inGraceOf(id).length === 0) {
      const next = this.#begin({ [key]: stamp });
      if (id && !this.#ownsLogin) next.missed = { id, node };
      return next;
    } else if (action === "older-app" && this.#hasOwner && isGuest && id?.lastUser)
      id.ofGuests = undefined;
    else if (action === "swap" && id && loaded && Object.keys(loaded.values).length > 0) {
      const { user } = click;
      const kept = this.#keepsValues && this.#hasOwner ? this.#kept(user, loaded) : loaded.values;
      Object.assign(id, {
        values: { ...kept, user, needsCode: true },
        lastUser: user,
        ofGuests: {},
      });
    } else if (action === "check" && values && !isGuest && loaded?.values.needsCode !== false) {
      if (!this.#hasOwner || values.user === loaded?.values.user)
        id.values = { ...loaded?.values, needsCode: false };
    } else if (action === "logout" && id) this.#logOut(id, node);
    else if (action === "start" || action === "leave") {
      const isDropped = this.#ownsLogin && this.#usersOf(this.#inGraceOf(id)).length > 0;
      if (isDropped && !isUnrelated) return undefined;
      const kept = this.#keepsValues && (values || !this.#ownsLogin) ? loaded : undefined;
      const inherited = this.#isOnlyGuestsKept ? this.#guestValues(id, loaded) : kept?.values;
      const next = this.#begin({ ...inherited, state: stamp }, kept?.lastUser);
      if (kept?.lastUser) next.ofGuests = undefined;
      return this.#renew(id, next, click, isUnrelated);
    } else if (logsIn.includes(action)) {
      const { user } = click;
      const known =
        this.#ownsLogin && !values ? this.#cart(id, user, loaded) : this.#kept(user, loaded);
      // A switch gets two new ids, and its second login follows its first.
      const ofGuest = action === "switch" && values ? {} : this.#guestValues(id, loaded);
      const kept = this.#isOnlyGuestsKept ? ofGuest : known;
      return this.#renew(
        id,
        this.#begin({ ...kept, user, [stamp]: user, needsCode: true }),
        click,
        isUnrelated,
      );
    } else if (action === "code" && values?.user) {
      return this.#replace(id, this.#begin({ ...values, needsCode: false, secret: stamp }));
    } else if (action === "change" && values?.user) {
      const next = this.#replace(id, this.#begin({ ...values }));
      for (const each of this.#hasOwner ? this.#ids : []) {
        if (each !== next && each.values?.user === values.user) each.values = undefined;
      }
      return next;
    }
    return undefined;
  }

  /** Ends the requests in progress, the last one first. */
  finish(): void {
    for (const [sent, own, node] of this.#leaving.splice(0).reverse()) {
      const { values } = own;
      if (this.#hasOwner) this.#logOut(sent, node);
      else sent.isGraceOver = true;
      own.values = values;
    }
  }

  /** A login keeps what the framework keeps, apart from the values of another user. */
  #kept(user: string, loaded: Loaded | undefined): Values {
    if (!this.#keepsValues || loaded === undefined) return {};
    const isOther = this.#hasOwner && (loaded.lastUser ?? user) !== user;
    return isOther ? { ...loaded.ofGuests } : loaded.values;
  }

  /** Without `owner`, a web store keeps what a request has loaded of a guest, unless a logout came first. */
  #guestValues(id: Id | undefined, loaded: Loaded | undefined): Values {
    const isEnded = !id?.values && this.#inGraceOf(id).length === 0;
    return loaded === undefined || loaded.hasHadLogin || isEnded ? {} : loaded.values;
  }

  /** The only values that a replaced id can lead to. */
  #cart(id: Id | undefined, user: string, loaded: Loaded | undefined): Values {
    const heirs = this.#inGraceOf(id);
    const owned = this.#usersOf(heirs);
    if (heirs.length === 0 || owned.some((values) => values.user !== user)) return {};
    if (loaded !== undefined && loaded.lastUser === undefined) return loaded.values;
    const guest = Object.entries(id?.replaced?.guest ?? {});
    return Object.fromEntries(guest.filter(([name, value]) => owned[0]?.[name] === value));
  }

  /** The sessions for whose sake a request with this id sets no cookie. */
  #inGraceOf(id: Id | undefined): Id[] {
    const isInGrace = id && !id.isGraceOver && this.#isWithin(id, limits.loginGraceMsDefault);
    return isInGrace ? this.#heirs(id) : [];
  }

  /** The values of those sessions in which the store sees a user. */
  #usersOf(ids: readonly Id[]): Values[] {
    return ids.flatMap(({ values }) => (this.#hasOwner && values?.user ? [values] : []));
  }

  #begin(values: Values, lastUser?: unknown): Id {
    const id = new Id(values, lastUser);
    this.#ids.push(id);
    return id;
  }

  /** A new id that counts as a logout ends the other sessions of its login, and never its own. */
  #renew(id: Id | undefined, next: Id, { action, node }: Click, isUnrelated: boolean): Id {
    next.hasHadLogin = true;
    if (id === undefined || !savesFirst.includes(action)) return this.#replace(id, next);
    const followsSave =
      this.#name === "koa-session" || (this.#name === "express-session" && action !== "switch");
    if (followsSave && this.#usersOf([next]).length === 0) this.#leaving.push([id, next, node]);
    return isUnrelated ? next : this.#replace(id, next);
  }

  #replace(id: Id | undefined, next: Id): Id {
    next.hasHadLogin = true;
    if (id?.values !== undefined) {
      const guest = id.lastUser === undefined ? id.values : undefined;
      if (this.#linksIds) id.replaced = { atMs: this.nowMs, by: [...id.twins], guest };
      id.values = undefined;
    }
    if (id === undefined || !this.#isWithin(id, limits.replacedIdMs)) return next;
    next.twins = this.#heirs(id);
    for (const twin of next.twins) twin.twins.push(next);
    id.replaced?.by.push(next);
    return next;
  }

  #logOut(id: Id, node: number): void {
    if (id.missed?.node === node) this.#logOut(id.missed.id, node);
    for (const each of this.#family(id)) {
      Object.assign(each, { values: undefined, replaced: undefined, twins: [] });
    }
  }

  #heirs(id: Id): Id[] {
    return this.#family(id).filter((each) => each !== id && each.values !== undefined);
  }

  #family(id: Id): Id[] {
    const family = new Set([id]);
    for (const each of family) {
      const successors = this.#isWithin(each, limits.replacedIdMs) ? each.replaced?.by : undefined;
      for (const next of [...(successors ?? []), ...each.twins]) family.add(next);
    }
    return [...family];
  }

  #isWithin({ replaced }: Id, ms: number): boolean {
    return replaced !== undefined && this.nowMs - replaced.atMs < ms;
  }
}

interface Click {
  readonly action: string;
  readonly path: string;
  readonly stamp: string;
  readonly user: string;
  readonly node: number;
}

export interface Step extends Click {
  /** A second click with the same cookie, which the other node serves before the first has ended. */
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
    const doubleChance = stage === "visit" ? 0.7 : 0.3;
    const likelyUser = /guest|older/.test(stage) ? "eve" : "ada";
    stage = pick(following[stage]?.split(" ") ?? []);
    const action = stage === "login" ? pick(["password", ...logsIn]) : stage;
    const click = (stamp: string, action: string) => {
      const user = `${prng.chance(0.6) ? likelyUser : "bob"}${seed}`;
      return { action, stamp, user, path: `/${action}/${stamp}/${user}` };
    };
    const isDouble = /login|start|leave|swap/.test(stage) && prng.chance(doubleChance);
    const rival = prng.chance(0.6) ? action : action === "leave" ? pick(logsIn) : "leave";
    const other = action === "swap" ? "check" : rival;
    const first = click(`${seed}-${index}`, action);
    const second = isDouble
      ? { ...click(`${seed}-${index}b`, other), loadsEarly: prng.chance(0.6) }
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
      pauseMs: prng.chance(0.1) ? (prng.chance(0.5) ? 5_000 : 31_000) : 0,
    };
  }
}

function stepOf(action: string, user: string, more: Partial<Step> = {}): Step {
  const click = { action, stamp: action, user, path: `/${action}/${action}/${user}`, node: 0 };
  return { ...click, second: undefined, replay: undefined, isLost: false, pauseMs: 0, ...more };
}

/** Stories that only one seed in hundreds tells. */
export const rareStories: readonly (readonly Step[])[] = [
  // A session begins with a dead cookie, and its app serves the second click of the login.
  [
    ...["visit", "logout", "visit"].map((action) => stepOf(action, "ada")),
    stepOf("password", "ada", {
      node: 1,
      second: { ...stepOf("password", "ada"), loadsEarly: true },
    }),
    stepOf("logout", "ada"),
  ],
  // The two clicks of a login name different users, and both have loaded the guest's cart.
  [
    stepOf("visit", "ada"),
    stepOf("password", "ada", { second: { ...stepOf("password", "bob"), loadsEarly: true } }),
  ],
  // A login changes a value of the last user before it names the next, who was a guest.
  [
    ...["password", "code", "forget"].map((action) => stepOf(action, "ada")),
    ...["next-guest", "password"].map((action) => stepOf(action, "eve")),
  ],
  // The second step of one user's login ends after the first step of the next one's.
  [
    stepOf("password", "ada"),
    stepOf("swap", "bob", { second: { ...stepOf("check", "ada"), loadsEarly: true } }),
  ],
  // A logout follows a login whose response was lost.
  [
    stepOf("visit", "ada"),
    stepOf("password", "ada", { isLost: true }),
    stepOf("visit", "ada", { pauseMs: 5_000 }),
    stepOf("logout", "ada"),
  ],
];

export interface TwoApps {
  readonly framework: Framework;
  readonly kind: StoreKind;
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
  { framework, kind, sites, pass }: TwoApps,
  seed: number,
  steps: Iterable<Step> = stepsOf(seed),
): Promise<void> {
  const model = new Model(framework, kind);
  let browser: { jar: CookieJar; id: Id | undefined } = { jar: new CookieJar(), id: undefined };
  const issued = [browser];
  const story = [`seed ${seed}:`];
  for (const given of steps) {
    // Which of two whole saves wins depends on how often the framework saves.
    const isOpen = kind === "its own store" && given.second?.action === "check";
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
      // This plugin requires its stores to refuse the second of two regenerations.
      const isRefused =
        framework === onFastify && opened?.loaded !== undefined && click.action !== "check";
      assert.equal(status, isRefused ? 500 : 200, story.join("\n"));
      const id = isRefused ? undefined : model.request(sent.id, click, opened);
      const [before, after] = [sent.jar, jar].map((each) => each.value(framework.cookieName));
      assert.equal(after !== undefined && after !== before, id !== undefined, story.join("\n"));
      if (id === undefined) continue;
      story.push(`  sets cookie ${issued.push({ jar, id }) - 1}`);
      if (isKept) browser = issued.at(-1) ?? browser;
    }
    model.finish();
    const reads = issued.map(({ jar }) => jar.copy().visit(`${sites[1 - step.node]?.origin}/show`));
    for (const [at, { body }] of (await Promise.all(reads)).entries()) {
      const values = issued[at]?.id?.values ?? {};
      const fault = `cookie ${at} reads ${JSON.stringify(body)}, not ${JSON.stringify(values)}`;
      assert.deepEqual(body, values, [...story, fault].join("\n"));
    }
  }
}
