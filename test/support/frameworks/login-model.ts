/**
 * A model of logins, and a driver that holds a real site against it. One browser and its copies send
 * random requests with any cookie that was ever issued, and may lose the response or click twice.
 *
 * The model says exactly what each cookie reads. It describes the framework's own store, and is held
 * against that too. Our stores may differ only by the rules of "A new id at a login" in the manual,
 * so add a difference there before you add it here.
 */
import assert from "node:assert/strict";
import { limits } from "../../../src/adapters/limits.ts";
import { Prng } from "../../../src/base/prng.ts";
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

export type StoreKind = "its own store" | "with owner" | "without owner";

/** "leave" has the steps of Passport's logout, and "switch" goes on with those of its login. */
const removesUser = ["forget", "leave", "switch"];
const savesFirst = ["saved-password", "leave", "switch"];
const logsIn = ["password", "saved-password", "switch"];

/** What an app does at each step of a login. `stamp` makes the values of each request unique. */
export function loginRoutes(framework: Framework, store: FrameworkStore, kind: StoreKind): Routes {
  return async (path, session, gate) => {
    const [, action = "", stamp = "", user, hold] = path.split("/");
    if (hold === "loaded") await gate.pass();
    const known = session.data().user;
    const renew = async (values: Values, keeps: boolean) => {
      if (session.login !== undefined) return void (await session.login(values));
      const kept = keeps && framework.startsEmpty ? shown(session.data()) : {};
      await session.regenerate();
      Object.assign(session.data(), kept, values);
      await session.save();
    };
    if (action === "visit") session.data().cart = stamp;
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
  /** What guests have stored since the last user left. */
  ofGuests: Values = {};
  /** Set when a login replaces it. `guest` has its values if it never had a user. */
  replaced: { atMs: number; by: Id[]; guest: Values | undefined } | undefined;
  twins: Id[] = [];

  constructor(values: Values, lastUser: unknown) {
    this.values = values;
    this.lastUser = values.user ?? lastUser;
  }
}

/** A session as a request has loaded it. */
type Loaded = Pick<Id, "lastUser" | "ofGuests"> & { values: Values };

function load(id: Id | undefined): Loaded | undefined {
  return id?.values && { ...id, values: { ...id.values } };
}

class Model {
  nowMs = 0;
  readonly #ids: Id[] = [];
  readonly #name: string;
  readonly #keepsValues: boolean;
  readonly #ownsLogin: boolean;
  readonly #knowsUsers: boolean;
  readonly #linksIds: boolean;

  constructor(framework: Framework, kind: StoreKind) {
    this.#name = framework.name;
    this.#keepsValues = !framework.startsEmpty;
    this.#ownsLogin = webFrameworks.includes(framework);
    this.#knowsUsers = kind === "with owner";
    this.#linksIds = kind !== "its own store";
  }

  /** Returns the id whose cookie the response has to set, if any. */
  request(id: Id | undefined, click: Click, loaded = load(id)): Id | undefined {
    const { action, stamp } = click;
    const values = id?.values;
    const isGuest = !loaded?.values.user;
    if (removesUser.includes(action)) for (const each of [id, loaded]) delete each?.values?.user;
    if (action === "visit" && values) {
      const isOwn = !("cart" in values) || "cart" in id.ofGuests;
      values.cart = stamp;
      if (isGuest && isOwn) id.ofGuests = { ...id.ofGuests, cart: stamp };
    } else if (action === "visit" && this.#inGraceOf(id).length === 0) {
      return this.#begin({ cart: stamp });
    } else if (action === "logout" && id) this.#logOut(id);
    else if (action === "start" || action === "leave") {
      const isDropped = this.#ownsLogin && this.#usersOf(this.#inGraceOf(id)).length > 0;
      if (isDropped) return undefined;
      const kept = this.#keepsValues && (values || !this.#ownsLogin) ? loaded : undefined;
      const next = this.#begin({ ...kept?.values, state: stamp }, kept?.lastUser);
      if (isGuest) next.ofGuests = { ...kept?.ofGuests };
      return this.#renew(id, next, action, loaded);
    } else if (logsIn.includes(action)) {
      const { user } = click;
      const kept =
        this.#ownsLogin && !values ? this.#cart(id, user, loaded) : this.#kept(user, loaded);
      return this.#renew(
        id,
        this.#begin({ ...kept, user, [stamp]: user, needsCode: true }),
        action,
        loaded,
      );
    } else if (action === "code" && values?.user) {
      return this.#replace(id, this.#begin({ ...values, needsCode: false, secret: stamp }));
    } else if (action === "change" && values?.user) {
      const next = this.#replace(id, this.#begin({ ...values }));
      for (const each of this.#knowsUsers ? this.#ids : []) {
        if (each !== next && each.values?.user === values.user) each.values = undefined;
      }
      return next;
    }
    return undefined;
  }

  /** A login keeps what the framework keeps, apart from the values of another user. */
  #kept(user: string, loaded: Loaded | undefined): Values {
    if (!this.#keepsValues || loaded === undefined) return {};
    const isOther = this.#knowsUsers && (loaded.lastUser ?? user) !== user;
    return isOther ? loaded.ofGuests : loaded.values;
  }

  /** The only values that a replaced id can lead to. */
  #cart(id: Id | undefined, user: string, loaded: Loaded | undefined): Values {
    const owned = this.#usersOf(this.#inGraceOf(id));
    if (owned.length === 0 || owned.some((values) => values.user !== user)) return {};
    if (loaded !== undefined && loaded.lastUser === undefined) return loaded.values;
    const guest = Object.entries(id?.replaced?.guest ?? {});
    return Object.fromEntries(guest.filter(([name, value]) => owned[0]?.[name] === value));
  }

  /** The sessions for whose sake a request with this id sets no cookie. */
  #inGraceOf(id: Id | undefined): Id[] {
    return id && this.#isWithin(id, limits.loginGraceMsDefault) ? this.#heirs(id) : [];
  }

  /** The values of those sessions in which the store sees a user. */
  #usersOf(ids: readonly Id[]): Values[] {
    return ids.flatMap(({ values }) => (this.#knowsUsers && values?.user ? [values] : []));
  }

  #begin(values: Values, lastUser?: unknown): Id {
    const id = new Id(values, lastUser);
    this.#ids.push(id);
    return id;
  }

  /** A new id that counts as a logout ends the earlier sessions of its login, and never its own. */
  #renew(id: Id | undefined, next: Id, action: string, loaded: Loaded | undefined): Id {
    if (id === undefined || !savesFirst.includes(action)) return this.#replace(id, next);
    const followsSave =
      this.#name === "koa-session" || (this.#name === "express-session" && action !== "switch");
    if (followsSave && this.#usersOf([next]).length === 0) {
      this.#logOut(id);
      return next;
    }
    // With a dead id, the save has begun a new session, unless the store skips empty ones.
    const savesEmpty = !this.#ownsLogin || this.#name === "React Router";
    const isUnrelated = savesEmpty && loaded === undefined && this.#inGraceOf(id).length === 0;
    return isUnrelated ? next : this.#replace(id, next);
  }

  #replace(id: Id | undefined, next: Id): Id {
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

  #logOut(id: Id): void {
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
}

export interface Step extends Click {
  /** A second click with the same cookie, which the other node serves before the first has ended. */
  readonly second: (Click & { readonly loadsEarly: boolean }) | undefined;
  readonly node: number;
  /** Which earlier cookie it replays, as a fraction of them; undefined: the browser's own. */
  readonly replay: number | undefined;
  readonly isLost: boolean;
  readonly pauseMs: number;
}

/** The steps that may follow each one. Uniform choices would rarely complete a login. */
const following: Readonly<Record<string, string>> = {
  visit: "login login login start",
  start: "login login logout",
  login: "code code change login login forget leave leave logout visit",
  code: "login change logout leave start forget visit",
  change: "login start logout visit",
  forget: "login start visit",
  leave: "login visit visit",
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
    stage = pick(following[stage]?.split(" ") ?? []);
    const action = stage === "login" ? pick(["password", ...logsIn]) : stage;
    const click = (stamp: string): Click => {
      const user = `${prng.chance(0.6) ? "ada" : "bob"}${seed}`;
      return { action, stamp, user, path: `/${action}/${stamp}/${user}` };
    };
    const isDouble = /login|start|leave/.test(stage) && prng.chance(0.3);
    yield {
      ...click(`${seed}-${index}`),
      second: isDouble
        ? { ...click(`${seed}-${index}b`), loadsEarly: prng.chance(0.6) }
        : undefined,
      node: prng.below(2),
      replay: prng.chance(/code|change|forget/.test(action) ? 0.1 : 0.35)
        ? Math.sqrt(prng.fraction())
        : undefined,
      isLost: prng.chance(0.15),
      pauseMs: prng.chance(0.1) ? (prng.chance(0.5) ? 5_000 : 31_000) : 0,
    };
  }
}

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
): Promise<void> {
  const model = new Model(framework, kind);
  let browser: { jar: CookieJar; id: Id | undefined } = { jar: new CookieJar(), id: undefined };
  const issued = [browser];
  const story = [`seed ${seed}:`];
  for (const step of stepsOf(seed)) {
    pass(step.pauseMs);
    model.nowMs += step.pauseMs;
    const sent = issued[Math.floor((step.replay ?? 1) * issued.length)] ?? browser;
    const { second } = step;
    const early = second?.loadsEarly ? load(sent.id) : undefined;
    const isKept = sent === browser && !step.isLost;
    story.push(`+${step.pauseMs} ms, cookie ${issued.indexOf(sent)}: ${step.path}`);
    for (const [at, { jar, status }] of (await send(sites, step, sent.jar)).entries()) {
      const [click, loaded] = at > 0 && second ? [second, early] : [step];
      if (at > 0) story.push(`  meanwhile${loaded ? ", loaded before" : ""}: ${click.path}`);
      // This plugin requires its stores to refuse the second of two regenerations.
      const isRefused = framework === onFastify && loaded !== undefined;
      assert.equal(status, isRefused ? 500 : 200, story.join("\n"));
      const id = isRefused ? undefined : model.request(sent.id, click, loaded);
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
