/** The stacks of config/manual/stacks that do not run on Node. */
import { strict as assert } from "node:assert";
import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, existsSync } from "node:fs";
import { freeTcpPort } from "../../../support/processes/free-port.ts";
import { eventually } from "../../../support/processes/sidecar-process.ts";
import { build, buildJava, sources, startJava } from "../app-builds.ts";
import { manualBlock } from "../app-site.ts";
import { preparePython, python, startDjango, submit as submitToDjango } from "../django-app.ts";
import { logInAtProxy, prepareProxy, startProvider, startProxy } from "../oauth2-proxy-app.ts";
import { preparePhp, startPhp } from "../php-app.ts";
import { waitAtGate } from "../request-gate.ts";
import { prepareSpring, type SpringOption, startSpring, submit } from "../spring-app.ts";
import { startTomcat, submitForm, tomcat } from "../tomcat-app.ts";
import { plainPages, type Stack, showsUser, withSettings } from "./scenario.ts";

/** Returns the sidecars' setting for logout rules that has this text. */
function rulesWith(text: string): Record<string, string> {
  const [, name, rules] = /^(\w+_LOGOUT_RULES)='(.*)'/m.exec(manualBlock("others", text)) ?? [];
  return name && rules ? { [name]: rules } : assert.fail(`a rule has ${text}`);
}

const spring = (name: string, ...more: readonly SpringOption[]): Stack => ({
  ...plainPages,
  name,
  prepare: prepareSpring,
  start: (site, server) => startSpring(site, server, ...more),
  logIn: (visitor, username) => submit(visitor, "/login", { username, password: "secret" }),
  logOut: (visitor) => submit(visitor, "/logout"),
  isLoggedIn: async (visitor) => showsUser(await visitor.read("/me"), /^user-/, 302),
});

const saToken: Stack = {
  ...plainPages,
  name: "Sa-Token",
  prepare: () => buildJava("sa-token"),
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
  start: startTomcat,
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
  name: "Laravel",
  // After a restart, the rule `connection` cannot tell a late save from a new session.
  except: ["a slow request whose sidecar restarts"],
  prepare: () =>
    existsSync("/usr/share/php/Illuminate/Foundation")
      ? preparePhp()
      : "php-laravel-framework is not installed",
  start(site, server) {
    site.write(
      server,
      "index.php",
      withSettings("laravel.php", site.snippet(server, "laravel", "'cache'")),
    );
    return startPhp(site, server, "socket", server.home);
  },
};

const django: Stack = {
  ...plainPages,
  name: "Django",
  prepare: preparePython,
  start: startDjango,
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

/** Starts an app of one file, with the snippets of a page that have these texts. */
function script(program: string, file: string, page: string, ...texts: string[]): Stack["start"] {
  return async (site, server) => {
    const port = await freeTcpPort();
    const settings = texts.map((text) => site.snippet(server, page, text)).join("");
    const path = site.write(server, file, withSettings(file, settings));
    return await site.start(server, port, [program, path, `${port}`]);
  };
}

const flask: Stack = {
  ...plainPages,
  name: "Flask with Flask-Login",
  prepare: preparePython,
  start: script(python, "flask_shop.py", "django-and-flask", "SESSION_TYPE", "user_logged_out"),
};

const rails: Stack = {
  ...plainPages,
  name: "Rails with Devise",
  prepare() {
    const { status } = spawnSync("ruby", ["-e", 'gem "devise"; gem "redis-actionpack"']);
    return status === 0 ? undefined : "ruby-devise or ruby-redis-actionpack is not installed";
  },
  start: script("ruby", "rails_shop.rb", "others", ":redis_store"),
};

const go = (library: string, text: string): Stack => ({
  ...plainPages,
  name: `Go with ${library}`,
  prepare: () => build(["go", "version"]),
  async start(site, server) {
    const port = await freeTcpPort();
    const [file, cwd] = [`go/${library}/main.go`, `${server.home}/go`];
    cpSync(`${sources}/logouts/go`, cwd, { recursive: true });
    site.write(server, file, withSettings(file, site.snippet(server, "others", text)));
    execFileSync("go", ["build", "-buildvcs=false", "-o", "shop", `./${library}`], { cwd });
    return await site.start(server, port, [`${cwd}/shop`, `127.0.0.1:${port}`]);
  },
});

/** The proxy saves a session when it has refreshed its tokens, so here the provider is slow. */
function oauth2Proxy(): Stack {
  let provider: ReturnType<typeof startProvider> | undefined;
  let nextGate: number | undefined;
  const beforeRefresh = async () => {
    const port = nextGate;
    nextGate = undefined;
    if (port !== undefined) await waitAtGate(port);
  };
  return {
    name: "oauth2-proxy",
    settings: rulesWith("never=_oauth2_proxy"),
    prepare: prepareProxy,
    async start(site, server) {
      provider ??= startProvider(beforeRefresh);
      return await startProxy(site, server, (await provider).issuer);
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
  flask,
  rails,
  go("scs", "goredisstore"),
  { ...go("gorilla", "NewRediStore"), settings: rulesWith("never=session_") },
  oauth2Proxy(),
];
