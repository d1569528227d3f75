/** Django with its admin, its sessions in one database, and its cache in another. */
import { strict as assert } from "node:assert";
import { appTest } from "./app-site.ts";
import { preparePython, startDjango, submit } from "./django-app.ts";
import { inParallel, Visitor } from "./visitor.ts";

appTest("Django", "socket", preparePython, async (site) => {
  const ports = await Promise.all(site.servers.map((server) => startDjango(site, server)));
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
