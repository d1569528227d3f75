/** Starts the shop of each stack. */
import { strict as assert } from "node:assert";
import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, readFileSync } from "node:fs";
import { resolve } from "node:path";
import { freeTcpPort } from "../../../support/processes/free-port.ts";
import { addJavaClass, build, buildJava, sources, startJava } from "../app-builds.ts";
import type { AppSite, Server } from "../app-site.ts";
import { preparePython, python } from "../django-app.ts";
import { startNode } from "../express-app.ts";
import { preparePhp, startFpm } from "../php-app.ts";
import { installTomcat, prepareTomcat, runTomcat } from "../tomcat-app.ts";
import { type Guide, manual, type Shop, withSettings } from "./shop.ts";

/** Starts the Redis that a site has for its cache, and returns its port. */
async function startOwnRedis(site: AppSite, server: Server): Promise<number> {
  const port = await freeTcpPort();
  const file = site.write(server, "own-redis.conf", `port ${port}\nbind 127.0.0.1\nsave ""`);
  return await site.start(server, port, ["redis-server", file]);
}

export const php = (strictMode: 0 | 1): Shop => ({
  name: `PHP with use_strict_mode=${strictMode}`,
  prepare: preparePhp,
  start(site, server, guide = manual(site, server)) {
    const ours = guide("php-details", "session.save_handler = ", "auto_prepend_file = ");
    const ini = [
      `session.save_path = ${server.home}`,
      `sys_temp_dir = ${server.home}`,
      `session.use_strict_mode = ${strictMode}`,
      // Sessions in files end only when the garbage collector runs.
      server.idleSeconds &&
        `session.gc_maxlifetime = ${server.idleSeconds}\nsession.gc_probability = 1\nsession.gc_divisor = 1`,
      ours?.replaceAll("/usr/share/sessioncast", resolve("config")),
    ];
    cpSync(`${sources}/shops/shop.php`, `${server.home}/index.php`);
    return startFpm(site, server, ini.join("\n"), server.home);
  },
});

export const laravel: Shop = {
  name: "Laravel",
  prepare: () =>
    existsSync("/usr/share/php/Illuminate/Foundation")
      ? preparePhp()
      : "php-laravel-framework is not installed",
  async start(site, server, guide = manual(site, server)) {
    const variables = guide("laravel", "SESSION_DRIVER") ?? "";
    site.write(server, ".env", `REDIS_PORT=${await startOwnRedis(site, server)}\n${variables}`);
    site.write(server, "index.php", withSettings("laravel.php", guide("laravel", "'host'")));
    mkdirSync(`${server.home}/sessions`, { recursive: true });
    return await startFpm(site, server, "", server.home);
  },
};

/** Starts an app of one file, with the blocks of a page that have these texts. */
function script(
  command: (port: number) => readonly string[],
  file: string,
  page: string,
  ...texts: string[]
): Shop["start"] {
  return async (site, server, guide = manual(site, server)) => {
    const port = await freeTcpPort();
    site.write(server, file, withSettings(file, guide(page, ...texts)));
    return await site.start(server, port, command(port), { HOME: server.home });
  };
}

/** Its default is one worker without threads. Its timeout would end the tests' long request. */
const gunicorn =
  (app: string, ...options: string[]) =>
  (port: number) => [
    ...[python, "-B", "-m", "gunicorn", "--preload", "--timeout=120", ...options],
    ...[`--bind=127.0.0.1:${port}`, app],
  ];

export const django: Shop = {
  name: "Django",
  prepare: preparePython,
  start(site, server, guide) {
    const page = "django-and-flask";
    site.write(server, "sidecar_sessions.py", site.snippet(server, page, "class SessionStore"));
    const start = script(gunicorn("django_shop"), "django_shop.py", page, "SESSION_ENGINE");
    return start(site, server, guide);
  },
};

export const flask = (...options: string[]): Shop => ({
  name: "Flask with Flask-Login",
  prepare: preparePython,
  start: script(
    gunicorn("flask_shop:app", ...options),
    "flask_shop.py",
    "django-and-flask",
    "should_set_storage",
    "user_logged_out",
  ),
});

/** A site that had Flask-Session before takes the guide's first block. */
export const flaskFromRedis: Shop = {
  name: "Flask that had Flask-Session",
  prepare: preparePython,
  start: script(
    gunicorn("flask_shop:app", "--threads=8", "--env=HAD_FLASK_SESSION=1"),
    "flask_shop.py",
    "django-and-flask",
    "SESSION_TYPE",
    "user_logged_out",
  ),
};

export const rails: Shop = {
  name: "Rails with Devise",
  prepare() {
    const { status } = spawnSync("ruby", [
      "-e",
      'gem "devise"; gem "redis-actionpack"; gem "puma"',
    ]);
    return status === 0 ? undefined : "ruby-devise, ruby-redis-actionpack or puma is not installed";
  },
  start: script(
    (port) => ["ruby", "rails_shop.rb", `${port}`],
    "rails_shop.rb",
    "others",
    ":redis_store",
  ),
};

const go = (library: string, text: string, defaultStore = ""): Shop => ({
  name: `Go with ${library}`,
  prepare: () => build(["go", "version"]),
  async start(site, server, guide = manual(site, server)) {
    const [file, cwd] = [`go/${library}/main.go`, `${server.home}/go`];
    cpSync(`${sources}/shops/go`, cwd, { recursive: true });
    site.write(server, file, withSettings(file, guide("others", text) ?? defaultStore));
    execFileSync("go", ["build", "-buildvcs=false", "-o", "shop", `./${library}`], { cwd });
    const port = await freeTcpPort();
    return await site.start(server, port, [`${cwd}/shop`, `127.0.0.1:${port}`]);
  },
});

export const scs = go("scs", "goredisstore");
export const gorilla = go(
  "gorilla",
  "NewRediStore",
  "store := sessions.NewCookieStore([]byte(secret)); load, err := store.Get, error(nil)",
);

export const connectRedis: Shop = {
  name: "Express with Passport and connect-redis",
  start(site, server, guide = manual(site, server)) {
    const inMemory = "app.use(session({ secret, resave: false, saveUninitialized: false }));";
    const code = `import { RedisStore } from "connect-redis";
      import express from "express";
      import session from "express-session";
      import { createClient } from "redis";
      const [app, secret] = [express(), process.env.SESSION_SECRET];
      ${guide("others", "RedisStore") ?? inMemory}`;
    const own = server.idleSeconds && `rolling: true, cookie: { maxAge: ${server.idleSeconds}000 }`;
    const settings = own ? code.replace("resave: false", `${own}, $&`) : code;
    const file = site.write(server, "app.mjs", withSettings("passport-shop.mjs", settings));
    return startNode(site, server, file);
  },
};

/** These properties stand for an app that lacks the guide's dependencies. */
const excluding = (...classes: readonly string[]) =>
  `spring.autoconfigure.exclude=${classes.map((name) => `org.springframework.boot.${name}AutoConfiguration`)}`;
const sessionStarter = "session.data.redis.autoconfigure.SessionDataRedis";
const redisStarter = "data.redis.autoconfigure.DataRedis";

const spring = (
  name: string,
  folder: string,
  classes: readonly string[],
  propertiesOf: (guide: Guide, site: AppSite, server: Server) => Promise<string> | string,
): Shop => ({
  name,
  prepare: () => buildJava(folder),
  async start(site, server, guide = manual(site, server)) {
    const idle = server.idleSeconds
      ? `server.reactive.session.timeout=${server.idleSeconds}s\n`
      : "";
    site.write(server, "application.properties", idle + (await propertiesOf(guide, site, server)));
    site.write(server, "redis-password", `${site.password}\n`);
    for (const each of classes) {
      const code = guide("spring-boot", `class ${each}`);
      if (code) addJavaClass(site, server, folder, code.replace("/etc/sessioncast", server.home));
    }
    return await startJava(site, server, folder);
  },
});

const byProperties = (guide: Guide) =>
  guide("spring-boot", "redis.host", "cache.type") ??
  excluding(sessionStarter, redisStarter, `${redisStarter}Reactive`);

async function besideOwnRedis(guide: Guide, site: AppSite, server: Server): Promise<string> {
  const own = `spring.data.redis.url=redis://127.0.0.1:${await startOwnRedis(site, server)}\n`;
  return own + (guide("spring-boot") ?? excluding(sessionStarter));
}

export const springMvc = spring("Spring MVC", "shops/spring-mvc", ["Failover"], byProperties);
export const springWithRedis = spring(
  "Spring with a Redis of its own",
  "shops/spring-mvc",
  ["Failover", "SessionConnection"],
  besideOwnRedis,
);
export const webFlux = spring(
  "Spring WebFlux",
  "shops/spring-webflux",
  ["ReactiveFailover"],
  byProperties,
);

export const springBoot2: Shop = {
  ...spring("Spring Boot 2.6", "shops/spring-boot-2", [], (guide) =>
    byProperties(guide).replaceAll("spring.data.redis.", "spring.redis."),
  ),
  // Spring 5 cannot read the class files of today's Java.
  prepare: () => buildJava("shops/spring-boot-2", "--release", "17"),
};

/** It also serves a copy of the shop under /other, for which nobody has followed the guide. */
export const tomcat = (redisson?: string): Shop => ({
  name: `Tomcat with Redisson ${redisson ?? "of the example"}`,
  prepare: () => prepareTomcat(redisson),
  async start(site, server, guide = manual(site, server)) {
    const port = await installTomcat(site, server, redisson);
    for (const app of ["ROOT", "other"]) {
      cpSync(`${sources}/shops/tomcat`, `${server.home}/webapps/${app}`, { recursive: true });
    }
    const page = readFileSync("config/manual/stacks/tomcat.md", "utf8");
    const [file] = /[\w-]+\/context\.xml/.exec(page) ?? assert.fail("the guide names a file");
    const context = `<Context>${guide("tomcat", "<Manager") ?? ""}</Context>`;
    site.write(server, file.replace("META-INF", "webapps/ROOT/$&"), context);
    site.write(server, "redisson.yaml", guide("tomcat", "singleServerConfig") ?? "");
    return await runTomcat(site, server, port);
  },
});
