/** A user who keeps reading outlives the site's idle timeout, and one who stops does not. */
import { strict as assert } from "node:assert";
import { setTimeout as pause } from "node:timers/promises";
import type { AppSite } from "../app-site.ts";
import type { Guide, Shop } from "../shops/shop.ts";
import { beside, logIn, type Stack } from "./running-shop.ts";

/** Some stores count whole seconds, at the renewal and again at the check. */
const roundingMs = 2_000;

/** `defaultStore` stands for the guide on one server. Without it, both servers follow the manual. */
export async function keepsIdleTimeout(
  site: AppSite,
  stack: Shop & Pick<Stack, "idleSeconds" | "lateExpirySeconds">,
  defaultStore?: Guide,
): Promise<void> {
  const { idleSeconds = 5, lateExpirySeconds = 0 } = stack;
  const servers = (defaultStore ? [0] : [0, 1]).map((index) => ({
    ...beside(site, index, defaultStore ? "idle-default" : "idle"),
    idleSeconds,
  }));
  const ports = await Promise.all(servers.map((server) => stack.start(site, server, defaultStore)));
  const absent = await logIn(ports);
  while (!(await readsPastTimeout(ports, idleSeconds * 1_000)));
  if (!defaultStore) await pause(lateExpirySeconds * 1_000);
  assert.deepEqual(new Set(await absent.readOnAll("/me")), new Set(["nobody"]));
  for (const server of servers) await site.stopApp(server);
}

/** Returns false if the machine was so slow that the reader was idle too, which proves nothing. */
async function readsPastTimeout(ports: readonly number[], idleMs: number): Promise<boolean> {
  let askedAt = Date.now();
  const reader = await logIn(ports);
  const end = Date.now() + idleMs + 2 * roundingMs;
  while (askedAt < end) {
    const previous = askedAt;
    await pause(250);
    askedAt = Date.now();
    const page = await reader.read("/me");
    if (Date.now() - previous > idleMs - roundingMs) return false;
    assert.equal(page, "ada", "the reader's page");
  }
  return true;
}
