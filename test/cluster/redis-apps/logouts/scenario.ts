/** What might undo a logout. Users log in on the first server, and the second one is disturbed. */
import { strict as assert } from "node:assert";
import type { TestContext } from "node:test";
import { CookieJar } from "../../../support/frameworks/cookie-jar.ts";
import type { SidecarProcess } from "../../../support/processes/sidecar-process.ts";
import { eventually } from "../../../support/until.ts";
import type { AppSite, Server } from "../app-site.ts";
import type { Shop } from "../shops/shop.ts";
import { Visitor } from "../visitor.ts";

/** How a browser uses an app. Each function but `slow` throws if it gets an error page. */
export interface Pages {
  logIn(visitor: Visitor, name: string): Promise<void>;
  logOut(visitor: Visitor): Promise<void>;
  isLoggedIn(visitor: Visitor): Promise<boolean>;
  /** Sends a request that loads the session, waits at the site's gate, and then saves it. */
  slow(visitor: Visitor, site: AppSite): Promise<unknown>;
}

export interface Stack extends Pages, Shop {
  /** What the guide sets for the sidecars. */
  readonly settings?: Readonly<Record<string, string>>;
  /** The cases for which the manual promises nothing. */
  readonly except?: readonly (keyof typeof cases)[];
}

interface User {
  readonly browser: CookieJar;
  /** The cookies as they were before the logout. */
  readonly stolen: CookieJar;
}

const cases = {
  async "a slow request"(scene: Scene, user: User) {
    const finish = await scene.holdRequest(user);
    await scene.logOut(user);
    await finish();
  },
  async "a slow request on the same server"(scene: Scene, user: User) {
    const finish = await scene.holdRequest(user, 0);
    await scene.logOut(user);
    await finish();
  },
  async "a slow request, and another with the old cookie"(scene: Scene, user: User) {
    const finish = await scene.holdRequest(user);
    await scene.logOut(user);
    await scene.assertOnBoth(user.stolen, false);
    await finish();
  },
  async "a starting app"(scene: Scene, user: User) {
    await scene.site.stopApp(scene.site.servers[1] as Server);
    await scene.logOut(user);
    await scene.startApp(1);
  },
  async "a sidecar that returns with the session on its disk"(scene: Scene, user: User) {
    await scene.sidecar.kill();
    await scene.logOut(user);
    await scene.startSidecar(user);
  },
  async "a slow request whose sidecar restarts"(scene: Scene, user: User) {
    const finish = await scene.holdRequest(user);
    await scene.logOut(user);
    await scene.sidecar.kill("SIGKILL");
    await scene.startSidecar();
    await finish();
  },
  async "a logout whose own sidecar is down"(scene: Scene, user: User) {
    await scene.sidecar.kill();
    const [logout] = await Promise.all([
      Promise.allSettled([scene.logOut(user, 1)]),
      scene.startSidecar(),
    ]);
    // The app may wait or show an error, but a logout that it has confirmed must hold.
    if (logout[0].status === "rejected")
      await scene.logOut({ ...user, browser: user.stolen.copy() });
  },
};

export async function tryLogouts(t: TestContext, site: AppSite, stack: Stack): Promise<void> {
  const scene = new Scene(site, stack);
  await Promise.all([scene.startApp(0), scene.startApp(1)]);
  await scene.logIn(scene.bystander);
  const undone: string[] = [];
  for (const [name, disturb] of Object.entries(cases)) {
    if (stack.except?.some((each) => each === name)) continue;
    t.diagnostic(name);
    const browser = new CookieJar();
    await scene.logIn(browser);
    const stolen = browser.copy();
    await disturb(scene, { browser, stolen });
    const seen = [...(await scene.onBoth(stolen)), ...(await scene.onBoth(browser))];
    if (seen.includes(true)) undone.push(name);
    // A slow response may have given the old cookie back, which must not block the next login.
    else await scene.logIn(browser);
    await scene.assertOnBoth(scene.bystander, true);
  }
  assert.deepEqual(undone, [], `a logout was undone by: ${undone.join("; ")}`);
}

class Scene {
  readonly site: AppSite;
  readonly sidecar: SidecarProcess;
  /** This user stays logged in, so an app that refuses everybody does not pass. */
  readonly bystander = new CookieJar();
  readonly #stack: Stack;
  readonly #ports: number[] = [];
  #logins = 0;

  constructor(site: AppSite, stack: Stack) {
    this.site = site;
    this.sidecar = site.cluster.nodes[1] as SidecarProcess;
    this.#stack = stack;
  }

  async startApp(index: number): Promise<void> {
    this.#ports[index] = await this.#stack.start(this.site, this.site.servers[index] as Server);
  }

  /** Resolves when the app has reconnected. Until then it may fail, but must not accept `gone`. */
  async startSidecar(gone?: User): Promise<void> {
    const accepts = (jar: CookieJar) => this.#accepts(1, jar).catch(() => false);
    await this.sidecar.launch();
    await eventually(async () => {
      assert(!(gone && (await accepts(gone.stolen))), "the old cookie is refused from the start");
      return (await this.sidecar.stats()).state === "ready";
    }, "the sidecar is ready");
    // Some pools find a dead connection only by using it, so the check uses several.
    const check = () => Promise.all(Array.from({ length: 4 }, () => accepts(this.bystander)));
    await eventually(async () => (await check()).every(Boolean), "the app has reconnected");
  }

  async logIn(browser: CookieJar): Promise<void> {
    await this.#stack.logIn(this.#at(0, browser), `user-${this.#logins++}`);
    await this.assertOnBoth(browser, true);
  }

  logOut({ browser }: User, index = 0): Promise<void> {
    return this.#stack.logOut(this.#at(index, browser));
  }

  holdRequest({ browser }: User, index = 1): Promise<() => Promise<unknown>> {
    return this.site.gate.hold(() => this.#stack.slow(this.#at(index, browser), this.site));
  }

  /** Returns whether each server accepts these cookies. The disturbed one is asked first. */
  async onBoth(jar: CookieJar): Promise<boolean[]> {
    return [await this.#accepts(1, jar), await this.#accepts(0, jar)];
  }

  async assertOnBoth(jar: CookieJar, isAccepted: boolean): Promise<void> {
    const message = `both servers ${isAccepted ? "accept" : "refuse"} the cookie`;
    assert.deepEqual(await this.onBoth(jar), [isAccepted, isAccepted], message);
  }

  #accepts(index: number, jar: CookieJar): Promise<boolean> {
    return this.#stack.isLoggedIn(this.#at(index, jar.copy()));
  }

  #at(index: number, jar: CookieJar): Visitor {
    return new Visitor(this.#ports.slice(index, index + 1), jar);
  }
}

/** Tells the page of a user from that of a guest, and throws for any other. */
export function showsUser(page: string | number, user: RegExp, guest: string | number): boolean {
  if (page !== guest) assert.match(String(page), user);
  return page !== guest;
}

/** The routes of the shops. */
export const plainPages: Pages = {
  logIn: async (visitor, name) => assert.equal(await visitor.read(`/login?user=${name}`), name),
  logOut: async (visitor) => assert.equal((await visitor.visit("/logout")).status, 200),
  isLoggedIn: async (visitor) => showsUser(await visitor.read("/me"), /^user-/, "nobody"),
  slow: (visitor) => visitor.read("/put?key=cart&wait=1"),
};
