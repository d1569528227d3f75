/** The stacks of config/manual/stacks that do not run on Node. */
import { strict as assert } from "node:assert";
import { procedure, type Section } from "../../../support/procedures.ts";
import { eventually } from "../../../support/until.ts";
import { buildJava, startJava } from "../app-builds.ts";
import { preparePython, startDjango, submit as submitToDjango } from "../django-app.ts";
import { logInAtProxy, prepareProxy, startProvider, startProxy } from "../oauth2-proxy-app.ts";
import { preparePhp, startPhp } from "../php-app.ts";
import { waitAtGate } from "../request-gate.ts";
import * as shops from "../shops/stack-shops.ts";
import { prepareSpring, type SpringOption, startSpring, submit } from "../spring-app.ts";
import { startTomcat, submitForm, tomcat } from "../tomcat-app.ts";
import { plainPages, type Stack, showsUser } from "./scenario.ts";

/** Returns the sidecars' setting for logout rules in a section. */
function rulesOf({ heading, shellBlocks }: Section): Record<string, string> {
  const [, name, rules] = /^(\w+_LOGOUT_RULES)='(.*)'\n$/.exec(`${shellBlocks[0]}`) ?? [];
  return name && rules ? { [name]: rules } : assert.fail(`${heading} has a rule`);
}

const spring = (name: string, ...more: readonly SpringOption[]): Stack => ({
  ...plainPages,
  name,
  prepare: prepareSpring,
  slow: (visitor) => visitor.read("/slow"),
  start: (site, server) => startSpring(site, server, ...more),
  logIn: (visitor, username) => submit(visitor, "/login", { username, password: "secret" }),
  logOut: (visitor) => submit(visitor, "/logout"),
  isLoggedIn: async (visitor) => showsUser(await visitor.read("/me"), /^user-/, 302),
});

export const saToken: Stack = {
  ...plainPages,
  name: "Sa-Token",
  prepare: () => buildJava("sa-token"),
  slow: (visitor) => visitor.read("/slow"),
  start(site, server) {
    site.write(
      server,
      "application.properties",
      site.snippet(server, "spring-boot", "redis.database"),
    );
    return startJava(site, server, "sa-token");
  },
};

const formLogin: Stack = {
  name: "Tomcat with a FORM login",
  prepare: tomcat.prepare,
  start: (site, server) => startTomcat(site, server),
  async logIn(visitor) {
    assert.equal(await submitForm(visitor), 303);
    assert.equal(await visitor.read("/cart.jsp"), "ada 0\n");
  },
  logOut: async (visitor) => assert.equal(await visitor.read("/logout.jsp"), "bye\n"),
  isLoggedIn: async (visitor) => showsUser(await visitor.read("/cart.jsp"), /^ada/, "form\n"),
  slow: (visitor) => visitor.read("/slow.jsp"),
};

const php: Stack = {
  name: "PHP",
  prepare: preparePhp,
  start: (site, server) => startPhp(site, server, "socket"),
  logIn: async (visitor, name) => assert.equal(await visitor.read(`/?login=${name}`), `${name} 0`),
  logOut: async (visitor) => assert.equal(await visitor.read("/?logout"), "nobody 0"),
  isLoggedIn: async (visitor) => showsUser(await visitor.read("/"), /^user-/, "nobody 0"),
  // A logout overtakes only a request that outlasts its lock, so this one takes a short lock.
  slow: (visitor, { gate }) => visitor.read(`/?add&seconds=1&late=${gate.port}`),
};

const laravel: Stack = {
  ...plainPages,
  ...shops.laravel,
  // After a restart, the rule `connection` cannot tell a late save from a new session.
  except: ["a slow request whose sidecar restarts"],
};

const django: Stack = {
  ...plainPages,
  name: "Django",
  prepare: preparePython,
  start: startDjango,
  slow: (visitor) => visitor.read("/slow"),
  async logIn(visitor) {
    const user = { username: "ada", password: "secret" };
    assert.equal(await submitToDjango(visitor, "/admin/login/", "/admin/login/", user), 302);
  },
  async logOut(visitor) {
    const form = { csrfmiddlewaretoken: `${visitor.jar.value("csrftoken")}` };
    assert.match(String(await visitor.read("/admin/logout/", form)), /Logged out/);
  },
  isLoggedIn: async (visitor) => showsUser(await visitor.read("/me"), /^ada/, "AnonymousUser"),
};

/** The proxy saves a session when it has refreshed its tokens, so here the provider is slow. */
export function oauth2Proxy(refreshAfter?: string): Stack {
  let provider: ReturnType<typeof startProvider> | undefined;
  let nextGate: number | undefined;
  const beforeRefresh = async () => {
    const port = nextGate;
    nextGate = undefined;
    if (port !== undefined) await waitAtGate(port);
  };
  return {
    name: "oauth2-proxy",
    settings: rulesOf(procedure("config/manual/stacks/others.md", "oauth2-proxy", [1, 0])),
    prepare: prepareProxy,
    async start(site, server) {
      provider ??= startProvider(beforeRefresh);
      return await startProxy(site, server, (await provider).issuer, refreshAfter);
    },
    async logIn(visitor, name) {
      assert.equal(await visitor.read("/"), 403);
      await logInAtProxy(visitor, name);
    },
    logOut: async (visitor) => assert.equal(await visitor.read("/oauth2/sign_out"), 302),
    isLoggedIn: async (visitor) => showsUser(await visitor.read("/oauth2/auth"), /^202$/, 401),
    slow(visitor, { gate }) {
      nextGate = gate.port;
      return eventually(
        () => visitor.read("/").then(() => nextGate === undefined),
        "a refresh is due",
      );
    },
  };
}

export const redisStacks: readonly Stack[] = [
  spring("Spring Security"),
  spring("Spring Security with the indexed repository", "indexed"),
  saToken,
  formLogin,
  php,
  laravel,
  django,
  ...[shops.flask("--threads=8"), shops.flaskFromRedis, shops.rails, shops.scs].map((shop) => ({
    ...plainPages,
    ...shop,
  })),
  {
    ...plainPages,
    ...shops.gorilla,
    settings: rulesOf(
      procedure("config/manual/stacks/others.md", "Go with gorilla sessions", [1, 0]),
    ),
  },
  oauth2Proxy(),
];
