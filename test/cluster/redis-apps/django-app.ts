/** The site in `django/`, and the Python that Flask uses too. */
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { freeTcpPort } from "../../support/processes/free-port.ts";
import { build, built, sources } from "./app-builds.ts";
import type { AppSite, Server } from "./app-site.ts";
import type { Visitor } from "./visitor.ts";

export const python = `${built}/python/bin/python`;
const requirements = `${sources}/../redis/redis-libraries/requirements.txt`;
const manage = ["-B", `${sources}/django/shop.py`];

export const preparePython = () =>
  build(
    ["python3", "-m", "venv", `${built}/python`],
    [python, "-m", "pip", "install", "--quiet", "--no-compile", "--no-deps", "-r", requirements],
  );

/** The first server creates the database of users, which all share. */
export async function startDjango(site: AppSite, server: Server): Promise<number> {
  site.write(server, "stores.py", site.snippet(server, "django-and-flask", "SESSION_ENGINE"));
  const engine = site.snippet(server, "django-and-flask", "class SessionStore");
  site.write(server, "sidecar_sessions.py", engine);
  if (!existsSync(`${server.home}/../users.sqlite3`)) {
    const options = { cwd: server.home, env: { DJANGO_SUPERUSER_PASSWORD: "secret" } };
    for (const command of [
      "migrate",
      "createsuperuser --noinput --username ada --email a@a.test",
    ]) {
      execFileSync(python, [...manage, ...command.split(" ")], options);
    }
  }
  const port = await freeTcpPort();
  return await site.start(server, port, [python, ...manage, "runserver", "--noreload", `${port}`]);
}

/** Gets a page with a form from one server, and sends the form to the other. */
export async function submit(visitor: Visitor, page: string, action: string, fields = {}) {
  const form = String(await visitor.read(page));
  const [, token = ""] = /name="csrfmiddlewaretoken" value="([^"]+)"/.exec(form) ?? [];
  return await visitor.read(action, { ...fields, csrfmiddlewaretoken: token });
}
