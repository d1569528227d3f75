import type { Callback } from "../engine/callback.ts";
import type { HttpResponse } from "../http/http-response.ts";

/** A request with the fields that express-session adds. */
export interface SessionRequest {
  readonly headers: { readonly cookie?: string | undefined };
  /** Express sets these two; Connect and `node:http` do not. */
  readonly res?: object | undefined;
  readonly next?: ((error?: unknown) => void) | undefined;
  readonly upgrade?: boolean | undefined;
  sessionID?: string;
  session?: { readonly cookie?: object } | null;
}

export type Middleware = (
  request: SessionRequest,
  response: HttpResponse,
  next: (error?: unknown) => void,
) => unknown;

/**
 * Runs `act`, and wraps the callback of each `session.save` in it. Unlike the store's own `set`, this
 * sees the result after a subclass has delayed, repeated or excused the save.
 */
export function interceptSave(
  session: object | null | undefined,
  act: () => unknown,
  wrap: (callback?: Callback) => Callback,
): unknown {
  const save: unknown = session && Reflect.get(session, "save");
  if (!session || typeof save !== "function") return act();
  const define = (value: unknown) =>
    Reflect.defineProperty(session, "save", { value, configurable: true, writable: true });
  define((callback?: Callback) => save.call(session, wrap(callback)));
  try {
    return act();
  } finally {
    define(save);
  }
}
