/** Django with its admin, its sessions in one database, and its cache in another. */
import { strict as assert } from "node:assert";
import { execFileSync } from "node:child_process";
import { freeTcpPort } from "../../support/processes/free-port.ts";
import { build, built, sources } from "./app-builds.ts";
import { type AppSite, appTest, type Server } from "./app-site.ts";
import { inParallel, Visitor } from "./visitor.ts";

const python = `${built}/python/bin/python`;
const requirements = `${sources}/../redis/redis-libraries/requirements.txt`;
const manage = ["-B", `${sources}/django/shop.py`];

const prepare = () =>
  build(
    ["python3", "-m", "venv", `${built}/python`],
    [python, "-m", "pip", "install", "--quiet", "--no-compile", "--no-deps", "-r", requirements],
  );

async function startApps(site: AppSite): Promise<number[]> {
  for (const server of site.servers) {
    site.write(server, "stores.py", site.snippets(server, "Django").join(""));
  }
  const env = { DJANGO_SUPERUSER_PASSWORD: "secret" };
  const options = { cwd: (site.servers[0] as Server).home, env };
  for (const command of ["migrate", "createsuperuser --noinput --username ada --email a@a.test"]) {
    execFileSync(python, [...manage, ...command.split(" ")], options);
  }
  const starts = site.servers.map(async (server) => {
    const port = await freeTcpPort();
    return await site.start(server, port, [
      python,
      ...manage,
      "runserver",
      "--noreload",
      `${port}`,
    ]);
  });
  return await Promise.all(starts);
}

/** Gets a page with a form from one server, and sends the form to the other. */
async function submit(visitor: Visitor, page: string, action: string, fields = {}) {
  const form = String(await visitor.read(page));
  const [, token = ""] = /name="csrfmiddlewaretoken" value="([^"]+)"/.exec(form) ?? [];
  return await visitor.read(action, { ...fields, csrfmiddlewaretoken: token });
}

appTest("Django", "socket", prepare, async (site) => {
  const ports = await startApps(site);
  const visitors = Array.from({ length: 5 }, () => new Visitor(ports));
  for (const [at, visitor] of visitors.entries()) {
    const user = { username: "ada", password: "secret" };
    assert.equal(await submit(visitor, "/admin/login/", "/admin/login/", user), 302);
    const add = "/admin/auth/group/add/";
    assert.equal(await submit(visitor, add, add, { name: `group-${at}` }), 302);
    const pages = await visitor.readOnAll("/admin/auth/group/");
    const hasMessage = pages.map((page) => String(page).includes("was added successfully"));
    assert.deepEqual(hasMessage, [true, false], "a message in the session is shown once");
  }
  const guest = new Visitor(ports);
  const page = await guest.read("/page");
  assert.equal(await guest.read("/prices?fill"), "7");
  await inParallel(Array.from({ length: 40 }), async () => void (await guest.read("/hit")));

  await site.restart();
  assert.deepEqual(await guest.readOnAll("/page"), [page, page]);
  assert.deepEqual(await guest.readOnAll("/prices"), ["7", "7"]);
  assert.deepEqual(await guest.readOnAll("/hit"), ["41", "42"]);
  assert.equal(await guest.read("/clear"), "True");
  assert.deepEqual(await guest.readOnAll("/prices"), ["0", "0"]);
  assert.deepEqual(await guest.readOnAll("/hit"), ["1", "2"]);
  assert.notEqual(await guest.read("/page"), page);
  for (const visitor of visitors) {
    assert.deepEqual(await visitor.readOnAll("/me"), ["ada", "ada"]);
    const readStolen = visitor.steal();
    await submit(visitor, "/admin/", "/admin/logout/");
    assert.deepEqual(await readStolen("/me"), ["AnonymousUser", "AnonymousUser"]);
  }
});
