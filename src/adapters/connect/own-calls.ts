/**
 * A session's own logout also ends the login that has replaced its id, and an app's call of
 * `store.destroy` ends only that id. A store gets the same call for both from express-session and @fastify/session.
 * So the `destroy` of their session class is wrapped, since Fastify does not show a store each object.
 */
import { lru } from "../../base/lru.ts";
import { limits } from "../limits.ts";

/** The ids whose next `destroy` in a store is a logout. */
export const ownLogouts = lru<string, true>(limits.sessionsRemembered);
const watched = new WeakSet<object>();
/** Set during the synchronous part of a logout, in which a subclass may pass on another id. */
let isLoggingOut = false;

/** Whether a store's current call of `destroy` comes from a session's own. */
export function takeLogout(id: string): boolean {
  return ownLogouts.delete(id) || isLoggingOut;
}

/** `idName` is the property with the stored id. Returns false if the object is no session of a framework. */
export function watchLogouts(session: object, idName: string): boolean {
  const prototype = Object.getPrototypeOf(session);
  if (watched.has(prototype)) return true;
  const destroy: unknown = prototype?.destroy;
  if (typeof destroy !== "function" || !(idName in session)) return false;
  watched.add(prototype);
  prototype.destroy = function (this: object, ...given: unknown[]) {
    ownLogouts.set(Reflect.get(this, idName), true);
    isLoggingOut = true;
    try {
      return destroy.apply(this, given);
    } finally {
      isLoggingOut = false;
    }
  };
  return true;
}
