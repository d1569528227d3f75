/** Tells two uses of a list from the rest: key rings, which must stay, and queues, which need Redis. */

/** Laravel, Sidekiq, Resque and RQ have `queue:` or `queues:` in the name, after any prefix. */
const queueNames = /(?<![a-z])queues?:|^(?:asynq:|bull:|celery$|dramatiq:|huey\.redis\.)/;

/** No worker can pop a job here, and its producer learns that only if the push is refused. */
export function isQueueName(key: string): boolean {
  return queueNames.test(key);
}

/**
 * ASP.NET Core keeps the keys of its cookies in a list of XML elements, under a name that the app
 * chooses. It reads them once a day, and without them every user is logged out.
 */
export function isKeyRing(key: string, firstItem: string): boolean {
  return /data.?protection/i.test(key) || /^<(?:key|revocation)[\s/>]/.test(firstItem);
}
