import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import { phpBlock } from "../../../src/cli/commands/setup/php-block.ts";
import { phpSites } from "../../../src/cli/commands/setup/php-sites.ts";
import { packaged } from "../../../src/cli/service/shipped-units.ts";
import { programRoot } from "../../../src/files/program-files.ts";
import { procedure } from "../../support/procedures.ts";
import { settingOf, settingsOf } from "../../support/processes/unit-file.ts";

const config = join(programRoot, "config");
const fpm = "etc/php/8.2/fpm";
const poolFile = `${fpm}/pool.d/all.conf`;
const hostFile = "etc/apache2/sites-enabled/shop.conf";
const pools = (lines: string) => ({
  "usr/sbin/php-fpm8.2": "",
  [poolFile]: `[blog]\nlisten = 1\n[shop]\nlisten = 2\n${lines}\n`,
});
const apache = {
  "etc/php/8.2/apache2/php.ini": "",
  "etc/apache2/mods-enabled/php8.2.load": "",
  [hostFile]: "<VirtualHost *:80>\n</VirtualHost>\n",
};

/** Returns the root of a server with these files. */
function serverWith(t: TestContext, files: Record<string, string>): string {
  const root = mkdtempSync(join(tmpdir(), "php-sites-"));
  t.after(() => rmSync(root, { recursive: true }));
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text.replace("{root}", root));
  }
  return root;
}

/** Pastes the block of the site `shop` twice, on a server with these files. */
function paste(t: TestContext, files: Record<string, string>) {
  const root = serverWith(t, files);
  const [remarks] = [1, 2].map(() => {
    const site = phpSites(root).find(({ name }) => name === "shop") ?? assert.fail();
    const { commands, remarks } = phpBlock(site, config, "/run/own.sock");
    const script = commands.filter((line) => !/^(?:apt-get|systemctl)/.test(line)).join("\n");
    execFileSync("sh", ["-ec", script.replaceAll("/etc/systemd/system", root)]);
    return remarks.join();
  });
  const read = (path: string) => readFileSync(join(root, path), "utf8").replaceAll(root, "");
  return { remarks: remarks ?? "", read };
}

for (const [unit, files] of Object.entries({ "php8.2-fpm": pools(""), apache2: apache })) {
  test(`the block for PHP makes ${unit} stop before the sidecar`, (t) => {
    const dropIn = paste(t, files).read(`${unit}.service.d/sessioncast.conf`);
    assert.equal(settingOf(settingsOf(dropIn, "Unit"), "After"), "sessioncast.service");
    assert(!settingOf(settingsOf(dropIn, "Unit"), "Before").includes(unit));
  });
}

test("the block changes one pool, overrides its own path, and leaves strict mode alone", (t) => {
  const own = "php_admin_value[session.save_path] = /srv/sessions";
  const { read } = paste(t, pools(own));
  const include = `include = /${fpm}/sessioncast-shop.conf`;
  assert.equal(read(poolFile), `[blog]\nlisten = 1\n[shop]\n${include}\nlisten = 2\n${own}\n`);
  const settings = read(`${fpm}/sessioncast-shop.conf`);
  assert.match(settings, /^php_admin_value\[session.save_path\] = "unix:...run.own.sock/m);
  assert.doesNotMatch(settings, /strict/);
});

test("the block changes one site of Apache", (t) => {
  const include = "IncludeOptional /etc/php/8.2/apache2/sessioncast-shop.conf";
  assert.equal(paste(t, apache).read(hostFile), `<VirtualHost *:80>\n${include}\n</VirtualHost>\n`);
});

for (const [place, files, isAllowed] of [
  ["the pool", pools("php_admin_value[open_basedir] = /srv/shop:/srv/uploads"), false],
  ["php.ini", { ...pools(""), [`${fpm}/php.ini`]: 'open_basedir = "/srv/shop"' }, false],
  [
    "nginx",
    {
      ...pools(""),
      "etc/nginx/fastcgi.conf": 'fastcgi_param PHP_ADMIN_VALUE "open_basedir=/srv/shop";',
    },
    false,
  ],
  ["the pool", pools(`php_admin_value[open_basedir] = /srv:${config}/`), true],
] as const) {
  test(`the block ${isAllowed ? "has a script that" : "leaves out a script that no"} open_basedir in ${place} allows`, (t) => {
    const { read, remarks } = paste(t, files);
    assert.equal(read(`${fpm}/sessioncast-shop.conf`).includes("php-prepend.php"), isAllowed);
    assert.equal(remarks.includes("Failover is lost"), !isAllowed);
  });
}

test("the block keeps a site's database and prefix, and the script of an included file", (t) => {
  const own =
    'php_value[session.save_path] = "tcp://redis?database=2&prefix=shop:"\nphp_value[auto_prepend_file] = /srv/own.php';
  const { read } = paste(t, { ...pools("include = {root}/common/*.conf"), "common/own.conf": own });
  assert.match(
    read(`${fpm}/sessioncast-shop.conf`),
    /sock\?database=2&prefix=shop:&read_timeout=7"/,
  );
  assert.match(read(`${fpm}/sessioncast-shop.php`), /require '.srv.own.php'/);
});

const cluster = "prefix=PHPREDIS_CLUSTER_SESSION:&";

for (const [handler, path, kept, losesSome = false] of [
  ["redis", "one:6379", ""],
  ["redis", "tcp://one?weight=1, tcp://two?weight=2&timeout=2.5", ""],
  ["redis", "unix:///run/redis.sock?persistent=1&database=2", "database=2&"],
  ["redis", "tls://one?auth[]=me&auth[]=a;b'c&prefix=a:&stream[verify_peer]=0", "prefix=a:&"],
  ["redis", "tcp://one?prefix=a:,tcp://two?prefix=a:", "prefix=a:&"],
  [
    "redis",
    "tcp://one?prefix=a:&database=2, tcp://two?database=2&prefix=a%3A",
    "database=2&prefix=a:&",
  ],
  ["redis", "tcp://one tcp://two?database=0&prefix=PHPREDIS_SESSION:", ""],
  ["redis", "tcp://one?prefix=a:&prefix=b%26;", "prefix=b%26;&"],
  ["redis", "tcp://one?prefix=", "prefix=&"],
  ["redis", "tcp://one?prefix=a:, tcp://two?prefix=b:", "prefix=a:&", true],
  ["redis", "tcp://one, tcp://two?database=1", "", true],
  ["rediscluster", "seed[]=one:7000&seed[]=two:7000&failover=error", cluster],
  ["RedisCluster", "seed[]=one:7000&database=2", cluster],
  ["rediscluster", "prefix=a, b:&seed[]=one:7000", "prefix=a%2C%20b:&"],
] as const) {
  test(`the block keeps the keys' names, and no server, of ${handler} at ${path}`, (t) => {
    const own = `php_value[session.save_handler] = ${handler}\nphp_value[session.save_path] = "${path}" ; ours`;
    const { read, remarks } = paste(t, pools(own));
    assert.equal(savePathIn(read), `unix:///run/own.sock?${kept}read_timeout=7`);
    assert.equal(remarks.includes("log in again"), losesSome);
  });
}

test("the block keeps the names of an earlier block, and drops an old server from it", (t) => {
  const { read, remarks } = paste(t, {
    ...pools("php_value[session.save_handler] = rediscluster"),
    [`${fpm}/sessioncast-shop.conf`]:
      'php_value[session.save_path] = "unix:///run/own.sock?database=2,tcp://two?database=2&read_timeout=7"',
  });
  assert.equal(savePathIn(read), "unix:///run/own.sock?database=2&read_timeout=7");
  assert.equal(remarks, "This site has used Redis, so its lock settings stay as they are.");
});

test("the block for Apache keeps a prefix that the operator has added to it", (t) => {
  const file = "etc/php/8.2/apache2/sessioncast-shop.conf";
  const edited = `# php_value session.save_path "/old?prefix=a:"\nphp_value session.save_path '/new?prefix=b:'`;
  assert.match(
    paste(t, { ...apache, [file]: edited }).read(file),
    /sock\?prefix=b:&read_timeout=7"/,
  );
});

function savePathIn(read: (path: string) => string): string | undefined {
  return /save_path\] = "(.*)"/.exec(read(`${fpm}/sessioncast-shop.conf`))?.[1];
}

const fromRedis = "php_value[session.save_handler] = redis";
const ourLock = 'php_value[redis.session.locking_enabled] = "1"';

for (const [name, files, getsLock] of [
  ["files", pools(""), true],
  ["Redis in its pool", pools(fromRedis), false],
  ["Redis in php.ini", { ...pools(""), [`${fpm}/php.ini`]: 'session.save_handler="redis"' }, false],
  ["its earlier block", { ...pools(fromRedis), [`${fpm}/sessioncast-shop.conf`]: ourLock }, true],
  [
    "the earlier block for all sites",
    { ...pools(fromRedis), [`${fpm}/conf.d/90-sessioncast.ini`]: ourLock },
    true,
  ],
] as const) {
  test(`the block ${getsLock ? "sets" : "leaves alone"} the lock of a site that comes from ${name}`, (t) => {
    const lines = paste(t, files)
      .read(`${fpm}/sessioncast-shop.conf`)
      .match(/redis.session.lock/g);
    assert.equal(lines?.length ?? 0, getsLock ? 3 : 0);
  });
}

test("the block does not spread the script of one directory over a site of Apache", (t) => {
  const host =
    "<VirtualHost *:80>\n<Directory /admin>\nphp_value auto_prepend_file /own.php\n</Directory>\n</VirtualHost>";
  const { read, remarks } = paste(t, { ...apache, [hostFile]: host });
  assert.doesNotMatch(read("etc/php/8.2/apache2/sessioncast-shop.conf"), /prepend/);
  assert.match(remarks, /Failover is lost/);
});

test("the file that servers link has the block's settings, and keeps strict mode and the script", () => {
  const linked = readFileSync(join(config, "examples/php/php.ini"), "utf8");
  const lines = readFileSync(join(config, "php-sessions.ini"), "utf8").match(/^\w.*/gm) ?? [];
  for (const line of [...lines, "session.use_strict_mode = 1", "auto_prepend_file = /usr"])
    assert(linked.includes(`\n${line}`), line);
});

test("the guide for PHP shows the block that setup prints for Debian's default pool", (t) => {
  const root = serverWith(t, {
    "usr/sbin/php-fpm8.2": "",
    [`${fpm}/pool.d/www.conf`]: "[www]\nuser = www-data\nlisten = /run/php/php8.2-fpm.sock\n",
  });
  const [site = assert.fail()] = phpSites(root);
  const { commands } = phpBlock(site, config, "/run/sessioncast/redis.sock");
  const block = commands.join(" &&\n").replaceAll(root, "").replaceAll(config, packaged.config);
  // The tests of booted servers run the block that setup prints.
  const { shellBlocks } = procedure("config/manual/stacks/php.md", "Connect PHP", [1, 0]);
  assert.deepEqual(shellBlocks, [`${block}\n`]);
});
