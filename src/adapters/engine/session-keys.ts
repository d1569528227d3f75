/** Guesses which keys of a general storage are sessions, whose ids are never used again after a logout. */
import { looksRandom } from "../../base/random-text.ts";
import { limits } from "../limits.ts";

/** Such as `session:`, `app:sess_`, `sessionId:` or `sessions:`. `user-sessions:` rather lists the sessions of a user. */
const sessionPrefix =
  /^(?:.*[:_.-])?(?:sess|session|sid)(?:[:_.-]?(?:id|data))?[:_.-]|^(?:.*:)?sessions[:_.-]/i;
const camelCaseSession = /(?<=[a-z])Session/;
const uuid = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i;
const idCharacters = /^[\w.+=~-]+$/;
/** As in `cart-…`. A few random ids begin like this too. */
const leadingWord = /^[A-Za-z][a-z]{3,}[_.-]/;

/** Whether a key is a random id, alone or after a prefix that names a session. */
export function isSessionKey(key: string): boolean {
  const plain = key.replace(camelCaseSession, "-session");
  const id = plain.replace(sessionPrefix, "");
  if (uuid.test(id)) return true;
  if (id.length < limits.randomIdCharsMin || !idCharacters.test(id)) return false;
  // After a prefix that names a session, one sign of chance is enough.
  if (id !== plain) return looksRandom(id, 1);
  return !leadingWord.test(id) && looksRandom(id, limits.randomIdMixesMin);
}
