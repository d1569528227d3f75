/** Guesses which keys of a general storage are sessions, whose ids are never used again after a logout. */
import { looksRandom } from "../../base/random-text.ts";
import { limits } from "../limits.ts";

/** Such as `session:`, `app:sess_`, `sessionId:` or `sessions:`. `user-sessions:` rather lists the sessions of a user. */
const sessionPrefix =
  /^(?:.*[:_.-])?(?:sess|session|sid)(?:[:_.-]?(?:id|data))?[:_.-]|^(?:.*:)?sessions[:_.-]/i;
const camelCaseSession = /(?<=[a-z])Session/;
const uuid = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i;
/** A leading word, as in `cart-…`, is a prefix that names something else. */
const bareId = /^(?![A-Za-z][a-z]{3,}[_.-])[\w.+=~-]+$/;

/** Whether a key is a random id, alone or after a prefix that names a session. */
export function isSessionKey(key: string): boolean {
  const id = key.replace(camelCaseSession, "-session").replace(sessionPrefix, "");
  if (uuid.test(id)) return true;
  const isLong = id.length >= limits.randomIdCharsMin;
  return isLong && bareId.test(id) && looksRandom(id, limits.randomIdMixesMin);
}
