/** Turns a `SET NX` of a session lock into the write and the state that held-locks.ts needs. */
import type { Keyspace } from "../keyspace/keyspace.ts";
import type { Slot } from "../keyspace/record-layout.ts";
import { rawOf } from "../resp/stored-value.ts";
import { mayHaveKeepAlive } from "./lock-keys.ts";
import type { TakenLock } from "./lock-state.ts";
import { termsOf } from "./lock-terms.ts";
import type { LogoutRules } from "./logout-rules.ts";
import { isCodeIgniterLock, phpLockOf } from "./php-locks.ts";
import { isRunningHere } from "./php-workers.ts";
import type { StringRequest } from "./write-judge.ts";

export interface LockRequest {
  /** This replaces the client's write. */
  readonly write: StringRequest;
  /** Returns the lock, once it is written. */
  granted(): TakenLock;
}

/** Whether the write creates a key that is named like a session lock. */
export function mayAskForLock(key: string, { isNew, expiresAtMs }: StringRequest): boolean {
  return isNew === true && expiresAtMs !== undefined && mayHaveKeepAlive(key);
}

/** Returns undefined if the key is no session lock after all. */
export function lockRequestOf(
  keyspace: Keyspace,
  rules: LogoutRules,
  { key, id, held }: Slot,
  asked: StringRequest,
): LockRequest | undefined {
  const token = rawOf(asked.value);
  const php = phpLockOf(keyspace, rules, key, token);
  if (php === undefined && !rules.isSessionLock(key)) return undefined;
  const nowMs = keyspace.keys.nowMs();
  const isOfRequest = php === "certain" || isCodeIgniterLock(rules, key);
  const terms = termsOf(asked.expiresAtMs ?? 0, nowMs, php !== undefined, token);
  const expiresAtMs = isOfRequest && terms.ttlMs ? nowMs + terms.ttlMs : asked.expiresAtMs;
  const isTakenOver = held?.record.life.alive === true;
  return {
    write: { value: asked.value, isNew: true, expiresAtMs, hasKeepAlive: isOfRequest },
    granted: () => ({
      keyspace,
      key,
      token,
      tag: keyspace.keys.lookUp(id, false, true)?.record.life.stamp.tag ?? 0,
      terms,
      sessionKey: isOfRequest || php !== undefined ? rules.sessionOfLock(key) : undefined,
      isTakenOver,
      isWorkerVisible: isRunningHere(token),
      state: isOfRequest ? "held" : "unconfirmed",
      hasWaiterWithItsToken: false,
      keptAliveMs: keyspace.keys.nowMs(),
      hasEverLapsed: false,
      seenVersion: undefined,
    }),
  };
}
