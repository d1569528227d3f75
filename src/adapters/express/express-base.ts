import type { EventEmitter } from "node:events";
import { createRequire } from "node:module";
import { join } from "node:path";

/**
 * What express-session's own `Store` does for every store: it makes `Session` and `Cookie` objects
 * of its own classes, which nobody else can. Written down here because the types of that package
 * are not at hand in an app that does not use it; theirs accept these.
 */
export interface ExpressStoreBase extends EventEmitter {
  /** Destroys the request's session, and gives the request a new one that is not stored yet. */
  regenerate(request: object, callback: (error?: unknown) => void): void;
  /** Like `get`, but calls back with an express-session `Session` object. */
  load<S>(id: string, callback: (error?: unknown, session?: S) => void): void;
  /** Converts a stored session to a `Session` object, and attaches it to the request. */
  createSession<S>(request: object, session: object): S;
}

/** A cookie as express-session makes it; `secure` and the like are settled in it. */
export interface ExpressCookie {
  serialize(name: string, value: string): string;
}

/** What is used of express-session. */
interface ExpressSession {
  readonly Store: new () => ExpressStoreBase;
  readonly Cookie: new (options?: object) => ExpressCookie;
  readonly Session: { readonly prototype: { readonly touch: unknown } };
}

/**
 * express-session is the app's dependency, not ours. It is looked for where this package would find
 * it, and then where the app runs, which differs when this package is linked into the app.
 */
export function loadExpressSession(): ExpressSession {
  const found = requireFromHere();
  if (isExpressSession(found)) return found;
  const loaded = requireFromApp();
  if (isExpressSession(loaded)) return loaded;
  throw new Error("sessioncast/express needs express-session: npm install express-session", {
    cause: found,
  });
}

/** A plain `require`, so that bundlers follow it; in a `try`, so that they may fail to find it. */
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
