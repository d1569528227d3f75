/** The one list of words that say what a key is for, and the questions that it answers. */
import { limits } from "../../limits.ts";
import type { LogoutRules } from "../logout-rules.ts";
import { isWords, randomIdAt, randomRunOf } from "./random-ids.ts";

const words = {
  /** A whole word, also in camel case, so that `block`, `unlock` and `Sherlock` are none. */
  lock: /(?<![A-Za-z\d])(?:locks?|mutex|LOCKS?|MUTEX)(?![a-z\d]|(?<=[A-Z])[A-Z])|(?:Locks?|Mutex)(?![a-z\d])/g,
  /** Part of a word, as in `writelock`. In doubt, a key that is created like a lock is evicted last. */
  maybeLock: /lock|mutex/i,
  /** Caches and rate limiters hash their keys, which then look like the ids of sessions. */
  hashed: /cache|throttl|limit(?!ed|less)|(?<![a-z\d])rl:/i,
  /** Some frameworks keep their sessions in their cache, as `cache:_session_id:<id>`. */
  sessionInCache: /(?:cache|throttl|limit).{0,64}sess/i,
  index: /sessions|session[_:.-]?(?:ids|index|keys)|user[_:.-]?sess|(?<![a-z])sids\b/i,
  /** The prefix of a login, or one of its attributes. `data`, `payload` and `state` may hold anything. */
  login:
    /sess|token|auth|login|ticket|(?<![a-z])sid(?![a-z])|user|uid|account|member|customer|identity|principal|role|admin|mail|csrf|passport|logged|jwt|claims|^(?:sub|data|payload|state)$/i,
  keyRing: /data.?protection/i,
  /**
   * Laravel has `queues:` after any prefix, but the whole words `enqueues` and `dequeues` are English.
   * The keys of Sidekiq, Resque, RQ and the others begin with their form.
   */
  queue:
    /(?<!(?<![A-Za-z])(?:en|de)|En|De)queues:|^(?:(?:resque:|rq:)?queue:|asynq:|bull:|celery$|dramatiq:|huey\.redis\.)/,
} as const;

/** Whether the key has a random id, and no word before it says that it is no session. */
export function mayNameSession(key: string): boolean {
  if (!words.hashed.test(key)) return randomRunOf(key) !== undefined;
  // An id may contain such a word by chance.
  const at = randomIdAt(key);
  const head = key.slice(0, at);
  return at >= 0 && (!words.hashed.test(head) || words.sessionInCache.test(head));
}

/** Whether the key has `lock` or `mutex` as a whole word. An id may contain any word by chance. */
export function namesLock(key: string): boolean {
  if (key.search(words.lock) < 0) return false;
  const { at, end } = randomRunOf(key) ?? { at: 0, end: 0 };
  return key.matchAll(words.lock).some(({ index }) => {
    if (index <= at || index >= end) return true;
    return isWords(key.slice(at, index)) || isWords(key.slice(index, end));
  });
}

export function mayNameLock(key: string): boolean {
  return words.maybeLock.test(key);
}

/**
 * Whether a collection is named like an index of sessions. A hash such as `sessions:<id>` is no index
 * but a session, which any crawler can create. A short id may well be a user's.
 */
export function namesIndex(key: string, isHash: boolean): boolean {
  if (!words.index.test(key)) return false;
  if (!isHash || /sessions$/i.test(key)) return true;
  const at = randomIdAt(key);
  return at < 0 || key.length - at < limits.redisRandomIdCharsMin;
}

export function namesLogin(text: string): boolean {
  return words.login.test(text);
}

/**
 * ASP.NET Core keeps the keys of its cookies in a list of XML elements, under a name that the app
 * chooses. It reads them once a day, and without them every user is logged out.
 */
export function isKeyRing(key: string, firstItem: string): boolean {
  return words.keyRing.test(key) || /^<(?:key|revocation)[\s/>]/.test(firstItem);
}

/** No worker can pop a job here, and its producer learns that only if the push is refused. */
export function isQueueName(key: string, rules: LogoutRules): boolean {
  return words.queue.test(key) && !rules.isOffByName(key);
}
