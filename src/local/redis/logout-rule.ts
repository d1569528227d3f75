/**
 * Libraries made for Redis save whole sessions without looking. So a slow request that had read a
 * session before its logout would bring it back. A plain write to a key that was deleted is
 * therefore dropped if the key looks like a session's, except where the library uses an id again
 * after a logout: then it counts if its client was told that the session is gone. Nor does the slow
 * request replace the session that was begun anew under that id, as the page after a logout does.
 *
 * Locks, caches and all other keys can be made again at any time.
 */

/** Flask-Session shares its prefix with others, but not the form of its ids. */
const flask = /^session:[\w-]{43}$/;

/** These libraries choose a new id if there is no session. */
const neverAgain = [
  /^sess:/, // connect-redis, fastify-session-redis-store
  /^(?:koa:sess|spring:session:sessions|scs:session|rack:session):/,
  /:\d+:django\.contrib\.sessions\.c/,
  flask,
];

/** These go on with the id that the browser sent: PHP, CodeIgniter, Symfony. */
const php = /^(?:PHPREDIS_SESSION:|ci_session:|sf_s[\w,-]{22})/;
/** So does Laravel, which keeps its sessions in its cache. An SHA-1 there is no session's id. */
const laravel = /_cache_?:(?![0-9a-f]{40})[A-Za-z0-9]{40}$/;
/**
 * So do the stores of gorilla sessions, where a request may read by one connection of a pool and
 * write by another.
 */
const pooled = /^session[:_]/;
/** Every read asks this, so there is one test for the keys of all other libraries. */
const usedAgain = new RegExp([php, laravel, pooled].map(({ source }) => source).join("|"));

/** What Spring keeps beside a session, and phpredis while it works on one. */
const noSession = /^spring:session:sessions:expires:|_LOCK$|:lock$/;

/** Who has to know of a logout for the id to be used again; undefined: it is no such key. */
export function reuseOf(key: string): "byConnection" | "byPool" | undefined {
  if (!usedAgain.test(key) || noSession.test(key) || flask.test(key)) return undefined;
  return pooled.test(key) ? "byPool" : "byConnection";
}

/** `hasMissed`: the writer was told that the key does not exist. */
export function mayBeginAgain(key: string, hasMissed: boolean): boolean {
  if (reuseOf(key) !== undefined) return hasMissed;
  return noSession.test(key) || !neverAgain.some((pattern) => pattern.test(key));
}
