/** The shipped examples with the shipped settings. Each counts a user's visits, on port 3000. */
import { strict as assert } from "node:assert";
import { cpSync, existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { BootedServer } from "../../support/servers/booted-server.ts";
import { build, built } from "../redis-apps/app-builds.ts";

export interface Stack {
  readonly name: string;
  /** What `sessioncast setup` is told about the app's way to the sidecar. */
  readonly option: string;
  /** Builds the app, and returns what is missing on this machine, if anything is. */
  prepare(): string | undefined;
  install(server: BootedServer): Promise<unknown>;
}

const phpVersion = (existsSync("/etc/php") ? readdirSync("/etc/php") : []).find((version) =>
  existsSync(`/usr/sbin/php-fpm${version}`),
);
export const fpm = `php${phpVersion}-fpm`;
export const phpIni = `/etc/php/${phpVersion}/fpm/conf.d/90-sessions.ini`;

export const php: Stack = {
  name: "PHP",
  option: "--redis-socket",
  prepare: () => (phpVersion === undefined ? "php-fpm is not installed" : build(["nginx", "-v"])),
  install(server) {
    server.write(
      "/etc/nginx/nginx.conf",
      `user www-data; pid /run/nginx.pid; error_log /var/log/nginx/error.log; events {}
      http { access_log off; server { listen 3000; location / { include fastcgi_params;
        fastcgi_param SCRIPT_FILENAME /srv/index.php; fastcgi_pass unix:/run/php/${fpm}.sock; } } }`,
    );
    const order = readFileSync("config/php-fpm-order.conf");
    server.write(`/etc/systemd/system/${fpm}.service.d/override.conf`, order);
    // The server may have no package.
    return server.run(`cd /opt/checkout/config; cp examples/php/index.php /srv/
      echo auto_prepend_file = $PWD/php-prepend.php | cat php-sessions.ini - > ${phpIni}
      systemctl enable --now nginx ${fpm}`);
  },
};

/** PHP with the block that `setup` of the installed package prints. */
export const pastedPhp: Stack = {
  ...php,
  async install(server) {
    await php.install(server);
    await server.run(`rm -r ${phpIni} /etc/systemd/system/${fpm}.service.d`);
    return pasteBlock(server);
  },
};

export async function pasteBlock(server: BootedServer): Promise<string> {
  const said = await server.run("sessioncast setup");
  const block = said.split("\n\n").find((each) => each.includes("php-redis"));
  // The server has no network, and has the extension already.
  return server.run(`alias apt-get=true\n${block ?? assert.fail(said)}`);
}

/** Returns the first code block of a page that has this text. */
export function blockOf(page: string, text: string): string {
  const blocks = readFileSync(page, "utf8").matchAll(/^```\w*\n(.*?)^```/gms);
  const found = Array.from(blocks, ([, code = ""]) => code).find((code) => code.includes(text));
  return found ?? assert.fail(`${page} has code with ${text}`);
}

function startApp(server: BootedServer, unit: string): Promise<string> {
  const rest = "User=www-data\n[Install]\nWantedBy=multi-user.target\n";
  server.write("/etc/systemd/system/shop.service", `${unit}\n${rest}`);
  return server.run("systemctl enable --now shop");
}

/** Runs the README's app, with the changes that `edit` makes to its source. */
export async function installExpress(server: BootedServer, edit = (app: string) => app) {
  const app = blockOf("README.md", "app.listen").replace("app.get(", "app.all(");
  server.write("/srv/app.mjs", edit(app));
  await server.run(`mkdir /srv/node_modules; cd /srv/node_modules
    ln -s /opt/checkout sessioncast; ln -s /opt/checkout/node_modules/express* .`);
  const service = "Environment=SESSION_SECRET=test\nExecStart=node /srv/app.mjs";
  await startApp(server, `[Unit]\nAfter=sessioncast.service\n[Service]\n${service}`);
}

export const express: Stack = {
  name: "Express",
  option: "",
  prepare: () => build(["nginx", "-v"]),
  install: installExpress,
};

const project = join(built, "spring-servers");

export const spring: Stack = {
  name: "Spring Boot",
  option: "--redis-port 6379",
  prepare() {
    cpSync("config/examples/spring-boot", project, { recursive: true });
    const app = join(project, "src/main/java/shop/App.java");
    writeFileSync(app, readFileSync(app, "utf8").replaceAll("GetMapping", "RequestMapping"));
    return build(["nginx", "-v"], ["mvn", "-q", "-B", "-f", project, "package"]);
  },
  async install(server) {
    // Debian's Java is too old for the example, so the server gets the one that has built it.
    await server.run("ln -sf /opt/java/bin/java /usr/local/bin/");
    server.write("/srv/shop/app.jar", readFileSync(join(project, "target/app.jar")));
    const unit = blockOf("config/manual/stacks/spring-boot.md", "LoadCredential=REDIS_PASSWORD");
    const variables = "SERVER_ADDRESS=0.0.0.0 JAVA_TOOL_OPTIONS=-XX:TieredStopAtLevel=1";
    return startApp(server, `${unit}Environment=${variables}`);
  },
};
