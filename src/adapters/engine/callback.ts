import { promisify } from "node:util";

export type Callback = (error?: unknown) => void;
export type ResultCallback<T> = (error: unknown, result?: T) => void;
/** A promise if there was no callback. Overloads would break apps that pick or replace a method. */
// biome-ignore lint/suspicious/noExplicitAny: a subclass that returns nothing must compile too
export type Answer = any;

/** Runs `work` with the callback. Without one it returns a promise, which nobody has to await. */
export function answer<T>(
  callback: ResultCallback<T> | undefined,
  work: (done: ResultCallback<T>) => void,
): Promise<T | undefined> | undefined {
  if (typeof callback === "function") return void work(callback);
  const promise = promisify(work)();
  promise.catch(() => {});
  return promise;
}

/**
 * Passes a promise's result to a callback, exactly once. The call happens outside the promise
 * chain, so an exception in the callback reaches the app instead of causing a second call.
 */
export function settle<T>(work: Promise<T>, callback: ResultCallback<T>): void {
  work.then(
    (result) => process.nextTick(callback, null, result),
    (error: unknown) => process.nextTick(callback, error),
  );
}

/**
 * Runs `begin`, and passes only its error to the callback. If `begin` returns no promise, the
 * callback runs in the next tick. A promise would be too late for Node to combine the two pieces in
 * which express-session ends a response into one write.
 */
export function settleDone(begin: () => Promise<unknown> | undefined, callback: Callback): void {
  let work: Promise<unknown> | undefined;
  try {
    work = begin();
  } catch (error) {
    work = Promise.reject(error);
  }
  if (work !== undefined) settle(work, (error) => callback(error));
  else process.nextTick(callback);
}

/**
 * Passes a result that is already available to a callback in `setImmediate`, as express-session's
 * own store does. Requests that arrive together are then all read before any is served, which is
 * faster than handling each from start to finish.
 */
export function settleSoon<T>(work: () => T, callback: ResultCallback<T>): void {
  setImmediate(() => {
    let result: T;
    try {
      result = work();
    } catch (error) {
      callback(error);
      return;
    }
    callback(null, result);
  });
}
