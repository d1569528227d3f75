/** The shop in `spring-boot/`, and its login form. */
import { strict as assert } from "node:assert";
import { buildJava, startJava } from "./app-builds.ts";
import type { AppSite, Server } from "./app-site.ts";
import { Visitor } from "./visitor.ts";

export const prepareSpring = () => buildJava("spring-boot");
export const toLogin = [302, 302];

const properties: Readonly<Record<string, string>> = {
  jedis: "spring.data.redis.client-type=jedis\n",
  json: "shop.json=true\n",
  "database 3": "spring.data.redis.database=3\n",
};

/** One of those properties, or the guide's block for the indexed repository. */
export type SpringOption = "jedis" | "json" | "database 3" | "indexed";

/** Returns the port. */
export function startSpring(
  site: AppSite,
  server: Server,
  ...more: readonly SpringOption[]
): Promise<number> {
  const snippets = ["redis.host", ...more].map(
    (text) => properties[text] ?? site.snippet(server, "spring-boot", text),
  );
  site.write(server, "application.properties", snippets.join(""));
  return startJava(site, server, "spring-boot");
}

/** Gets a form from one server, and sends it to the other. */
export async function submit(visitor: Visitor, path: string, fields = {}): Promise<void> {
  const form = String(await visitor.read(path));
  const [, _csrf = ""] = /name="_csrf"[^>]*value="([^"]+)"/.exec(form) ?? [];
  assert.equal(await visitor.read(path, { ...fields, _csrf }), 302, `${path} after ${form}`);
}

export async function logIn(ports: readonly number[], username: string): Promise<Visitor> {
  const visitor = new Visitor(ports);
  await submit(visitor, "/login", { username, password: "secret" });
  return visitor;
}

export async function logOut(visitor: Visitor): Promise<void> {
  const readStolen = visitor.steal();
  await submit(visitor, "/logout");
  assert.deepEqual(await readStolen("/me"), toLogin);
}
