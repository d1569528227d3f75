/** The guides lead from bare servers to a PHP site behind HTTPS. */
import { strict as assert } from "node:assert";
import { cpSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { codeIn, procedure } from "../../support/procedures.ts";
import { bootServers, installSidecars, onRequest, prints } from "./manual-site.ts";
import { fpm, pasteBlock } from "./stacks.ts";

const webServer = procedure("config/manual/stacks/php.md", "The web server", [1, 0]);
const balancing = procedure("config/manual/deploying.md", "nginx", [1, 0]);
const https = procedure("config/manual/deploying.md", "HTTPS", [1, 0]);
const inTheApp = procedure("config/manual/load-balancers.md", "HTTPS in the app", [0, 0]);

/** These servers lack the line of Debian's unit that gives the socket a name without the version. */
const socketLink = () =>
  /^ExecStartPost=-?(.*)/m.exec(
    readFileSync(`/usr/lib/systemd/system/${fpm}.service`, "utf8"),
  )?.[1];

const page = `<?php session_start();
  echo $_SESSION["visits"] = ($_SESSION["visits"] ?? 0) + 1, " ", $_SERVER["HTTPS"] ?? "off", " ", gethostname(), "\\n";`;
const requestPage = `<?php echo "$_SERVER[REMOTE_ADDR] $_SERVER[REQUEST_SCHEME]://$_SERVER[SERVER_NAME]:$_SERVER[SERVER_PORT]";`;
const secretFiles = [".env", "config.inc", "config.php.bak", "config.php~", "view.phtml"];

test("the manual's steps give a PHP site behind HTTPS", onRequest, async (t) => {
  const [first, second, balancer] = await bootServers(t, 3);
  assert(first && second && balancer);
  await installSidecars([first, second]);
  // The servers have no network. They have the programs of nginx and PHP, and get Debian's settings.
  for (const server of [first, second, balancer]) {
    cpSync("/etc/nginx", `${server.root}/etc/nginx`, { recursive: true });
    await server.run(
      "mkdir -p /var/www/html/docs /etc/ssl/certs /etc/ssl/private; systemctl start nginx",
    );
  }
  for (const server of [first, second]) {
    server.write("/var/www/html/index.php", page);
    server.write("/var/www/html/request.php", requestPage);
    for (const name of secretFiles) server.write(`/var/www/html/${name}`, "APP_KEY=secret");
    await server.run(`systemctl start ${fpm}; alias apt-get=true\n${webServer.shellBlocks[0]}`);
    await server.run(
      `echo '${codeIn(inTheApp.text, "cookie_secure")}' | tee -a /etc/php/*/fpm/php.ini`,
    );
    await pasteBlock(server);
    await server.run(`mkdir -p /etc/alternatives /var/log; ${socketLink()}`);
    await prints(server, "curl -s localhost:3000", /^1 off /);
    // Debian's default site would show the source of the pages on port 80.
    await prints(server, "curl -s -w '%{http_code}' localhost/index.php", /^000$/);
  }
  await balancer.run(`dpkg --install ./*.deb\n${balancing.shellBlocks[0]}`);
  const [certificate, key] = [codeIn(https.text, ".pem"), codeIn(https.text, ".key")];
  await balancer.run(`openssl req -config /dev/null -x509 -newkey rsa:2048 -nodes -subj /CN=localhost -keyout ${key} -out ${certificate}
    ${https.shellBlocks[0]}`);

  const curl = `curl -s --cacert ${certificate}`;
  const redirect = `${curl} -o /dev/null -w '%{http_code} %{redirect_url}'`;
  await prints(
    balancer,
    `${redirect} 'localhost/cart?a=1'`,
    /^308 https:\/\/localhost\/cart\?a=1$/,
  );
  const visits = await balancer.run(`${curl} -b jar -c jar 'https://localhost/cart?[1-8]'`);
  assert.deepEqual(
    visits.match(/^\d+ \w+/gm),
    [1, 2, 3, 4, 5, 6, 7, 8].map((count) => `${count} on`),
  );
  assert.equal(new Set(visits.match(/\S+$/gm)).size, 2, "both servers have answered");
  assert.match(
    await balancer.run(`${curl} -I https://localhost`),
    /^Set-Cookie: PHPSESSID=.*; secure/im,
  );
  assert.equal(
    await balancer.run(`${redirect} https://localhost/docs`),
    "301 https://localhost/docs/",
  );
  for (const name of secretFiles)
    assert.equal(await balancer.run(`${redirect} https://localhost/${name}`), "404", name);
  assert.equal(
    await balancer.run(`${curl} -4 -H 'X-Forwarded-For: 192.0.2.1' https://localhost/request.php`),
    "127.0.0.1 https://localhost:443",
  );

  await first.run("systemctl stop sessioncast.socket");
  const later = await balancer.run(`${curl} -b jar 'https://localhost/?[1-2]'`);
  assert.equal(later, `9 on ${second.name}\n10 on ${second.name}`, "nginx fails over");
});
