import type { EventEmitter } from "node:events";
import { createRequire } from "node:module";
import { join } from "node:path";

/**
 * The methods of express-session's `Store`, which alone can create its `Session` and `Cookie`
 * objects. They are declared here because an app may not have that package's types. The
 * declarations are compatible.
 */
export interface ExpressStoreBase extends EventEmitter {
  /** Destroys the request's session, and gives the request a new one that is not stored yet. */
  regenerate(request: object, callback: (error?: unknown) => void): void;
  /** Like `get`, but calls back with an express-session `Session` object. */
  load<S>(id: string, callback: (error?: unknown, session?: S) => void): void;
  /** Converts a stored session to a `Session` object, and attaches it to the request. */
  createSession<S>(request: object, session: object): S;
}

/** An express-session cookie, in which options such as `secure` are already resolved. */
export interface ExpressCookie {
  serialize(name: string, value: string): string;
}

/** The exports of express-session that are used. */
interface ExpressSession {
  readonly Store: new () => ExpressStoreBase;
  readonly Cookie: new (options?: object) => ExpressCookie;
  readonly Session: { readonly prototype: { readonly touch: unknown } };
}

/**
 * Loads express-session, which the app must install. It is resolved from this package first, and
 * then from the working directory, which differs when this package is linked into the app.
 */
function loadExpressSession(): ExpressSession {
  const found = requireFromHere();
  if (isExpressSession(found)) return found;
  const loaded = requireFromApp();
  if (isExpressSession(loaded)) return loaded;
  throw new Error("sessioncast/express needs express-session: npm install express-session", {
    cause: found,
  });
}

/** Bundlers follow a plain `require`, and tolerate a missing package if it is in a `try`. */
function requireFromHere(): unknown {
  try {
    return require("express-session");
  } catch (cause) {
    return cause;
  }
}

function requireFromApp(): unknown {
  try {
    return createRequire(join(process.cwd(), "package.json"))("express-session");
  } catch {
    return undefined;
  }
}

function isExpressSession(loaded: unknown): loaded is ExpressSession {
  return typeof loaded === "function" && "Store" in loaded && typeof loaded.Store === "function";
}

export const { Store, Cookie, Session } = loadExpressSession();
