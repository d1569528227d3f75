/** Subclasses of the Express store, as apps write them. */
import { createHash } from "node:crypto";
import type { Callback, ResultCallback } from "../../../src/adapters/engine/callback.ts";
import { SessioncastStore } from "../../../src/adapters/express.ts";

const hashOf = (id: string) => createHash("sha256").update(id).digest("hex");

/** Stores only a hash of each id, so that a list of sessions shows no cookie. */
export class HashingStore extends SessioncastStore {
  override get<S>(id: string, done: ResultCallback<S | null>): void {
    super.get(hashOf(id), done);
  }
  override set(id: string, session: object, done?: Callback): void {
    super.set(hashOf(id), session, done);
  }
  override touch(id: string, session: object, done?: Callback): void {
    super.touch(hashOf(id), session, done);
  }
  override destroy(id: string, done?: Callback): void {
    super.destroy(hashOf(id), done);
  }
}

/** Does something asynchronous before it ends a session, such as writing an audit log. */
export class AuditingStore extends SessioncastStore {
  override destroy(id: string, done?: Callback): void {
    setImmediate(() => super.destroy(id, (error) => done?.(error)));
  }
}
