/**
 * A session's own logout also beats an unanswered login, which may destroy the same id to clean up.
 * express-session and @fastify/session make the same call to the store for both.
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

/** `idName` is the property with the stored id. */
export function watchLogouts(session: object, idName: string): void {
  const prototype = Object.getPrototypeOf(session);
  if (watched.has(prototype)) return;
  const destroy: unknown = prototype?.destroy;
  if (typeof destroy !== "function" || !(idName in session)) return;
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
}
