/**
 * Tells the users of a web store apart if the app has set no `owner`, and keeps its user in none of
 * the usual places. The text or number under the first key of the session's first `login()` then
 * stands for the user. It may be a secret, so it is no owner, and only its digest is stored.
 */
import { warnOnce } from "../../client/option-values.ts";
import { idIn } from "../engine/owner-id.ts";
import { digestOf } from "./rotations.ts";

/** The attribute with the digest of the last login's user, a space, and the key. */
export const loginKeyName = "sessioncast.loginKey";

const guessWarning =
  "login() finds no user under passport.user, userId or user, and takes the first key of a " +
  "session's first login for the user: set the store's owner option to say where the user is";

export interface Login {
  /** Whether the login names another user than the one whose values the session holds. */
  readonly isOtherUser: boolean;
  /** The new value of `loginKeyName`, or undefined while no login has had a text or number there. */
  readonly loginKey: string | undefined;
}

/** `loginKey` and `data` are what the session holds before the login adds its `values`. */
export function judgeLogin(loginKey: string | undefined, data: object, values: object): Login {
  warnOnce(guessWarning);
  const [, lastUser, key = Object.keys(values)[0]] = /^(\S+) (.*)$/s.exec(loginKey ?? "") ?? [];
  const user = key === undefined ? undefined : userUnder(key, values);
  if (key === undefined || user === undefined) return { isOtherUser: false, loginKey };
  // The app may have changed the user since the last login, or have removed it to log out.
  const before = lastUser && (userUnder(key, data) ?? lastUser);
  return { isOtherUser: before !== undefined && before !== user, loginKey: `${user} ${key}` };
}

function userUnder(key: string, values: object): string | undefined {
  const id = Object.hasOwn(values, key) ? firstIdIn(Reflect.get(values, key)) : null;
  return id === null ? undefined : digestOf(id).slice(0, 16);
}

/** In an object without an id, such as `{ email, name }`, the first key counts again. */
function firstIdIn(value: unknown): string | null {
  const id = idIn(value);
  if (id !== null || typeof value !== "object" || value === null) return id;
  return idIn(Object.values(value)[0]);
}
