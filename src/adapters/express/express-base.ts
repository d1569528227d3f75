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
  try {
    // Bundlers follow a plain `require`, and tolerate a missing package if it is in a `try`.
    return checked(require("express-session"));
  } catch (cause) {
    try {
      return checked(createRequire(join(process.cwd(), "package.json"))("express-session"));
    } catch {
      const message = "sessioncast/express needs express-session: npm install express-session";
      throw new Error(message, { cause });
    }
  }
}

function checked(loaded: ExpressSession): ExpressSession {
  if (typeof loaded.Store !== "function") throw new TypeError("express-session has no Store");
  return loaded;
}

export const { Store, Cookie, Session } = loadExpressSession();
