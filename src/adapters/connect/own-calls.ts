/**
 * express-session and @fastify/session call a store in the same way for a session's own logout, for its
 * regeneration, and for the app's `store.destroy`. Only a logout also ends the login that has replaced
 * its id. So the methods of their session class are wrapped, since Fastify does not show a store each object.
 */
import { lru } from "../../base/lru.ts";
import type { Ending } from "../engine/session-source.ts";
import { limits } from "../limits.ts";

export const logout: Ending = { reason: "logout" };

/** What the next `destroy` of each id in a store is for. */
export const ownEndings = lru<string, Ending>(limits.sessionsRemembered);
/** Set during the synchronous part of such a call, in which a subclass may pass on another id. */
let running: Ending | undefined;

/** Returns undefined if a store's current call of `destroy` comes from the app's own code. */
export function takeEnding(id: string): Ending | undefined {
  const ending = ownEndings.peek(id);
  if (ending !== undefined) ownEndings.delete(id);
  return ending ?? running;
}

/** Runs `act`, which calls a store's `destroy` for this id. */
export function announceEnding<T>(id: string, ending: Ending, act: () => T): T {
  ownEndings.set(id, ending);
  running = ending;
  try {
    return act();
  } finally {
    running = undefined;
  }
}

/** Wraps a method of a framework's session class. Call it once for each class and method. */
export function watchEnding(
  prototype: object,
  name: string,
  ending: Ending,
  idOf: (session: object) => string,
): void {
  const method: (...given: unknown[]) => unknown = Reflect.get(prototype, name);
  Reflect.set(prototype, name, function (this: object, ...given: unknown[]) {
    return announceEnding(idOf(this), ending, () => method.apply(this, given));
  });
}
