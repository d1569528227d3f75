/** The test site on the frameworks that store each session as one text. */
import { randomUUID } from "node:crypto";
import type { TestContext } from "node:test";
import { betterAuth } from "better-auth";
import { memoryAdapter } from "better-auth/adapters/memory";
import { createStorage } from "unstorage";
import { type SessioncastStorage, sessioncastStorage } from "../../../src/adapters/better-auth.ts";
import { cookiesIn } from "../../../src/adapters/engine/consistency.ts";
import type { SharedOptions } from "../../../src/adapters/engine/shared-engine.ts";
import sessioncastDriver from "../../../src/adapters/unstorage.ts";
import { act, type Site } from "./framework-sites.ts";
import type { Adapters } from "./release-adapters.ts";
import { servePages } from "./web-sites.ts";

/** Uses the storage as Astro and its guide do: a missing session and a login get a new id. */
export function serveUnstorage(
  t: TestContext,
  options: SharedOptions,
  older?: Adapters,
): Promise<Site> {
  const driver = (older?.unstorage.default ?? sessioncastDriver)({ ...options, reuseKeys: false });
  t.after(() => driver.getInstance().close());
  const storage = createStorage({ driver: { ...driver } });
  return servePages(t, async (path, request, headers, gate) => {
    const [named] = cookiesIn(request.headers.get("cookie") ?? "", "session");
    const stored = named ? await storage.getItem<Record<string, unknown>>(named) : null;
    const data = stored ?? {};
    let id = named && stored ? named : randomUUID();
    const save = async () => {
      await storage.setItem(id, data);
      if (id !== named) headers.set("Set-Cookie", `session=${id}`);
    };
    const destroy = async () => {
      await storage.removeItem(id);
      id = randomUUID();
    };
    const body = await act(
      path,
      { data: () => data, save, regenerate: destroy, destroy, id: () => id },
      gate,
    );
    if (/^\/(?:put|hold)/.test(path)) await save();
    return body;
  });
}

const fields = ["cart", "slow", "fast"] as const;
export const authOrigin = "http://localhost";

/** Returns a function that makes the instance of Better Auth for one app server; all share a database. */
export function betterAuthApp() {
  const tables = { user: [], account: [], session: [], verification: [] };
  const text = { type: "string", required: false } as const;
  return (secondaryStorage: SessioncastStorage, isRateLimited = false) =>
    betterAuth({
      baseURL: authOrigin,
      secret: "a secret of the test with at least thirty-two characters",
      telemetry: { enabled: false },
      logger: { disabled: true },
      database: memoryAdapter(tables),
      emailAndPassword: {
        enabled: true,
        // Real hashing would take most of the time of the tests.
        password: { hash: async (given) => given, verify: async (a) => a.hash === a.password },
      },
      session: { additionalFields: { cart: text, slow: text, fast: text } },
      // The window is so long that no machine is too slow for it.
      rateLimit: {
        enabled: isRateLimited,
        customRules: { "/sign-in/*": { window: 3600, max: 3 } },
      },
      secondaryStorage,
    });
}

export function accountOf(name: string) {
  return { name, email: `${name}@example.test`, password: "long enough" };
}

const shopAuth = betterAuthApp();

export function serveBetterAuth(
  t: TestContext,
  options: SharedOptions,
  older?: Adapters,
): Promise<Site> {
  const storage = (older?.betterAuth.sessioncastStorage ?? sessioncastStorage)(options);
  t.after(() => storage.client.close());
  let beforeNextSet: (() => Promise<void>) | undefined;
  const set: typeof storage.set = async (...given) => {
    const wait = beforeNextSet;
    beforeNextSet = undefined;
    await wait?.();
    return storage.set(...given);
  };
  const auth = shopAuth({ ...storage, set });
  return servePages(t, async (path, { headers }, responseHeaders, gate) => {
    const [, action, name = "", value] = path.split("/");
    const adapter = (await auth.$context).internalAdapter;
    if (action === "login") {
      const call = { body: accountOf(name), returnHeaders: true } as const;
      const isKnown = await adapter.findUserByEmail(call.body.email);
      const done = await (isKnown ? auth.api.signInEmail(call) : auth.api.signUpEmail(call));
      for (const line of done.headers.getSetCookie()) responseHeaders.append("Set-Cookie", line);
      return { user: name };
    }
    // The routes of Better Auth hide the code of an error, so the site asks the layer below them.
    const [token] =
      cookiesIn(headers.get("cookie") ?? "", "better-auth.session_token")[0]?.split(".") ?? [];
    if (token === undefined) return {};
    if (action === "logout") await adapter.deleteSession(token);
    if (action === "hold") beforeNextSet = () => gate.pass();
    if (action === "hold" || action === "put")
      await adapter.updateSession(token, { [name]: value });
    const found = await adapter.findSession(token);
    const own = fields.map((field) => [field, found?.session[field] ?? undefined]);
    return { user: found?.user.name, ...Object.fromEntries(own) };
  });
}
