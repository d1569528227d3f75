/**
 * A model of logins, and a driver that holds a real site against it. One browser and its copies send
 * random requests with any cookie that was ever issued, and may lose the response.
 */
import assert from "node:assert/strict";
import { limits } from "../../../src/adapters/limits.ts";
import { Prng } from "../../../src/base/prng.ts";
import { CookieJar } from "./cookie-jar.ts";
import { type Framework, type FrameworkStore, type Routes, shown } from "./framework-sites.ts";
import { webFrameworks } from "./web-sites.ts";

type Values = Record<string, unknown>;

export const owner = ({ user }: { user?: string }) => user;

/** What an app does at each step of a login. `stamp` makes the values of each request unique. */
export function loginRoutes(framework: Framework, store: FrameworkStore): Routes {
  return async (path, session) => {
    const [, action, stamp, user] = path.split("/");
    const known = session.data().user;
    const renew = async (values: Values, keeps: boolean) => {
      if (session.login !== undefined) return void (await session.login(values));
      const kept = keeps && framework.startsEmpty ? shown(session.data()) : {};
      await session.regenerate();
      Object.assign(session.data(), kept, values);
      await session.save();
    };
    if (action === "visit") session.data().cart = stamp;
    if (action === "start") await renew({ state: stamp }, false);
    if (action === "password") {
      // The flag is often the same as the previous user's, and is set before the id changes.
      session.data().needsCode = true;
      await renew({ user, ...(framework.startsEmpty && { needsCode: true }) }, false);
    }
    if (action === "code" && known) await renew({ needsCode: false, secret: stamp }, true);
    if (action === "change" && known) {
      await renew({}, true);
      await store.destroyAll(String(known), { except: session.id() });
    }
    if (action === "forget") delete session.data().user;
    if (action === "logout") await session.destroy();
    return action === "logout" ? {} : shown(session.data());
  };
}

/** One session id. */
class Id {
  /** Undefined once the id is dead. */
  values: Values | undefined;
  lastUser: unknown;
  /** Set when a login replaces it. `guest` has its values if it never had a user. */
  replaced: { atMs: number; by: Id[]; guest: Values | undefined } | undefined;
  twins: Id[] = [];

  constructor(values: Values, lastUser: unknown) {
    this.values = values;
    this.lastUser = values.user ?? lastUser;
  }
}

class Model {
  nowMs = 0;
  readonly #ids: Id[] = [];
  readonly #keepsValues: boolean;
  readonly #ownsLogin: boolean;

  constructor(framework: Framework) {
    this.#keepsValues = !framework.startsEmpty;
    this.#ownsLogin = webFrameworks.includes(framework);
  }

  /** Returns the id whose cookie the response has to set, if any. */
  request(id: Id | undefined, action: string, stamp: string, user: string): Id | undefined {
    const values = id?.values;
    const heirs =
      id && !values && this.#isWithin(id, limits.loginGraceMsDefault) ? this.#heirs(id) : [];
    const kept = this.#keepsValues ? values : undefined;
    if (action === "visit" && values) values.cart = stamp;
    else if (action === "visit" && heirs.length === 0) return this.#begin({ cart: stamp });
    else if (action === "forget") delete values?.user;
    else if (action === "logout" && id) this.#logOut(id);
    else if (action === "start") {
      if (this.#ownsLogin && heirs.some((heir) => heir.values?.user)) return undefined;
      return this.#replace(id, { ...kept, state: stamp });
    } else if (action === "password") {
      const own = values ? (id.lastUser ?? user) === user && kept : this.#cart(id, heirs, user);
      return this.#replace(id, { ...own, user, needsCode: true });
    } else if (action === "code" && values?.user) {
      return this.#replace(id, { ...values, needsCode: false, secret: stamp });
    } else if (action === "change" && values?.user) {
      const next = this.#replace(id, { ...values });
      for (const each of this.#ids) {
        if (each !== next && each.values?.user === values.user) each.values = undefined;
      }
      return next;
    }
    return undefined;
  }

  /** The only values that a replaced id can lead to. */
  #cart(id: Id | undefined, heirs: readonly Id[], user: string): Values {
    const owned = heirs.flatMap(({ values }) => (values?.user ? [values] : []));
    if (!this.#ownsLogin || owned.some((values) => values.user !== user)) return {};
    const guest = Object.entries(id?.replaced?.guest ?? {});
    return Object.fromEntries(guest.filter(([name, value]) => owned[0]?.[name] === value));
  }

  #begin(values: Values, lastUser?: unknown): Id {
    const id = new Id(values, lastUser);
    this.#ids.push(id);
    return id;
  }

  #replace(id: Id | undefined, values: Values): Id {
    const next = this.#begin(values, this.#keepsValues && id?.values ? id.lastUser : undefined);
    if (id?.values !== undefined) {
      const guest = id.lastUser === undefined ? id.values : undefined;
      id.replaced = { atMs: this.nowMs, by: [...id.twins], guest };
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

export interface Step {
  readonly action: string;
  readonly path: string;
  readonly stamp: string;
  readonly user: string;
  readonly node: number;
  /** Which earlier cookie it replays, as a fraction of them; undefined: the browser's own. */
  readonly replay: number | undefined;
  readonly isLost: boolean;
  readonly pauseMs: number;
}

/** The steps that may follow each one. Uniform choices would rarely complete a login. */
const following: Readonly<Record<string, string>> = {
  visit: "password password start visit",
  start: "password password logout",
  password: "code code change password password forget logout visit",
  code: "password change logout logout start forget visit",
  change: "password start logout visit",
  forget: "password start",
  logout: "visit visit password",
};
const stepsPerSeed = 12;
/** `LOGIN_SEEDS=N` runs more of them. */
export const seeds = Array.from(
  { length: Number(process.env.LOGIN_SEEDS ?? 16) },
  (_, at) => at + 1,
);

export function* stepsOf(seed: number): Generator<Step> {
  const prng = new Prng(seed);
  let action = "logout";
  for (let index = 0; index < stepsPerSeed; index++) {
    const actions = following[action]?.split(" ") ?? [];
    action = actions[prng.below(actions.length)] ?? "";
    const [stamp, user] = [`${seed}-${index}`, `${prng.chance(0.7) ? "ada" : "bob"}${seed}`];
    yield {
      ...{ action, stamp, user, path: `/${action}/${stamp}/${user}`, node: prng.below(2) },
      replay: prng.chance(/code|change|forget/.test(action) ? 0.1 : 0.5)
        ? Math.sqrt(prng.fraction())
        : undefined,
      isLost: prng.chance(0.15),
      pauseMs: prng.chance(0.1) ? (prng.chance(0.5) ? 5_000 : 31_000) : 0,
    };
  }
}

export interface TwoApps {
  readonly framework: Framework;
  readonly origins: readonly string[];
  /** Moves the clocks of the apps and their sidecars. */
  pass(ms: number): void;
}

/** Runs one seed. After each step, every cookie has to read just what the model says. */
export async function checkLogins(
  { framework, origins, pass }: TwoApps,
  seed: number,
): Promise<void> {
  const model = new Model(framework);
  let browser: { jar: CookieJar; id: Id | undefined } = { jar: new CookieJar(), id: undefined };
  const issued = [browser];
  const story = [`seed ${seed}:`];
  for (const step of stepsOf(seed)) {
    pass(step.pauseMs);
    model.nowMs += step.pauseMs;
    const sent = issued[Math.floor((step.replay ?? 1) * issued.length)] ?? browser;
    story.push(`+${step.pauseMs} ms, cookie ${issued.indexOf(sent)}: ${step.path}`);
    const jar = sent.jar.copy();
    const { status } = await jar.visit(origins[step.node] + step.path);
    assert.equal(status, 200, story.join("\n"));
    const id = model.request(sent.id, step.action, step.stamp, step.user);
    const [before, after] = [sent.jar, jar].map((each) => each.value(framework.cookieName));
    assert.equal(after !== undefined && after !== before, id !== undefined, story.join("\n"));
    if (id !== undefined) {
      story.push(`  sets cookie ${issued.push({ jar, id }) - 1}`);
      if (sent === browser && !step.isLost) browser = issued.at(-1) ?? browser;
    }
    const reads = issued.map(({ jar }) => jar.copy().visit(`${origins[1 - step.node]}/show`));
    assert.deepEqual(
      { story, cookies: (await Promise.all(reads)).map(({ body }) => body) },
      { story, cookies: issued.map(({ id }) => id?.values ?? {}) },
    );
  }
}
