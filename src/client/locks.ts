import { randomBytes } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { backOffMs } from "../base/back-off.ts";
import { ErrorCode, lockIdPrefix, Verb } from "../local/protocol/messages.ts";
import { type Encode, flatRequest } from "./connection.ts";
import { SessioncastError } from "./errors.ts";
import { limits } from "./limits.ts";
import { checkNames, type Duration, durationOption, wrongOption } from "./option-values.ts";
import type { LockOptions } from "./options.ts";
import { requireText } from "./request-arguments.ts";
import { packAttributes } from "./values.ts";

export interface Lock {
  /** Aborts when the lock is released or lost, or expires by this process's clock. */
  readonly signal: AbortSignal;
  /**
   * Resets the lock's TTL to `ttlMs`, by default its original TTL. Returns true on success, or
   * false if the lock is already lost.
   */
  extend(ttlMs?: Duration): Promise<boolean>;
  /**
   * Releases the lock. Returns true on success, or false if it was already lost or released. It
   * never affects another holder's lock.
   */
  release(): Promise<boolean>;
}

type Send = (id: string, request: Encode) => Promise<boolean>;

const ttlBounds = { min: 1, max: limits.timerMsMax };

/** Returns the lock, or undefined if it is still held after `waitMs`. */
export async function acquireLock(
  send: Send,
  name: string,
  options: LockOptions,
): Promise<Lock | undefined> {
  checkNames("lock()", options, ["ttlMs", "waitMs"]);
  requireText("the name of the lock", name);
  const giveUpMs = performance.now() + durationOption("waitMs", options.waitMs ?? 0);
  const lock = new HeldLock(send, lockIdPrefix + name, ttlOf(options));
  for (let tries = 0; !(await lock.acquire()); tries++) {
    const leftMs = giveUpMs - performance.now();
    if (leftMs <= 0) return undefined;
    const pauseMs = backOffMs(limits.lockRetryMsMin, tries, limits.lockRetryMsMax);
    await pause(Math.min(leftMs, pauseMs * (0.5 + Math.random() / 2)));
  }
  return lock;
}

/** Runs `work` with the lock, extends the lock meanwhile, and releases it. */
export async function runLocked<T>(
  send: Send,
  name: string,
  work: (signal: AbortSignal) => T,
  options: LockOptions,
): Promise<Awaited<T>> {
  if (typeof work !== "function")
    throw wrongOption("the second argument of withLock()", work, "a function");
  checkNames("withLock()", options, ["ttlMs", "waitMs"]);
  const ttlMs = ttlOf(options);
  const waitMs = options.waitMs ?? limits.lockWaitMsDefault;
  const lock = await acquireLock(send, name, { ttlMs, waitMs });
  if (lock === undefined) {
    throw new SessioncastError(ErrorCode.conflict, "the lock was still held after waitMs");
  }
  // If an extension or the release fails, the lock runs out by itself, and its signal says so.
  const timer = setInterval(() => lock.extend().catch(() => {}), ttlMs / 3).unref();
  let result: Awaited<T>;
  let wasHeld: boolean;
  try {
    result = await work(lock.signal);
  } finally {
    clearInterval(timer);
    const hasTimeLeft = !lock.signal.aborted;
    wasHeld = await lock.release().catch(() => hasTimeLeft);
  }
  if (wasHeld) return result;
  throw new SessioncastError(
    ErrorCode.uncertain,
    "the function finished, but lost its lock while it ran",
  );
}

class HeldLock implements Lock {
  readonly #send: Send;
  readonly #id: string;
  readonly #ttlMs: number;
  readonly #holder = newHolder();
  readonly #end = new AbortController();
  #timer: NodeJS.Timeout | undefined;

  constructor(send: Send, id: string, ttlMs: number) {
    this.#send = send;
    this.#id = id;
    this.#ttlMs = ttlMs;
  }

  get signal(): AbortSignal {
    return this.#end.signal;
  }

  async acquire(isRepeat = false): Promise<boolean> {
    const endMs = performance.now() + this.#ttlMs;
    if (!(await this.#ask(Verb.lock, this.#ttlMs))) return false;
    // After a long wait for the other nodes, little of the time is known to be left.
    if (!isRepeat && endMs - performance.now() < this.#ttlMs / 2) return this.acquire(true);
    this.#endAt(endMs);
    return true;
  }

  async extend(ttlMs: Duration = this.#ttlMs): Promise<boolean> {
    const lengthMs = durationOption("ttlMs", ttlMs, ttlBounds);
    if (this.signal.aborted) return false;
    const endMs = performance.now() + lengthMs;
    if (await this.#setTtl(lengthMs)) this.#endAt(endMs);
    else this.#abort();
    return !this.signal.aborted;
  }

  release(): Promise<boolean> {
    this.#abort();
    return this.#setTtl(0);
  }

  /** The holder has begun its work, which a load balancer would repeat after a 503. */
  #setTtl(ttlMs: number): Promise<boolean> {
    return this.#ask(Verb.extendLock, ttlMs).catch((error) => {
      if (error?.code !== ErrorCode.notDone) throw error;
      throw Object.assign(error, { status: undefined, statusCode: undefined });
    });
  }

  #ask(verb: Verb, ttlMs: number): Promise<boolean> {
    return this.#send(this.#id, flatRequest(verb, this.#id, this.#holder, ttlMs));
  }

  /** The time counts from the request, so the lock ends here before it ends in the cluster. */
  #endAt(endMs: number): void {
    clearTimeout(this.#timer);
    const leftMs = endMs - performance.now();
    if (leftMs > 0) this.#timer = setTimeout(() => this.#abort(), leftMs).unref();
    else this.#abort();
  }

  #abort(): void {
    clearTimeout(this.#timer);
    this.#end.abort();
  }
}

function ttlOf({ ttlMs = limits.lockTtlMsDefault }: LockOptions): number {
  return durationOption("ttlMs", ttlMs, ttlBounds);
}

/** The holder is packed like any value, so that `get` can show a lock. */
function newHolder(): Uint8Array {
  const { attributes } = packAttributes({ holder: randomBytes(16).toString("base64url") });
  return Buffer.concat(attributes.map(({ bytes }) => bytes));
}
