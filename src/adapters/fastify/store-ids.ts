/**
 * `sessionStoreId` is the first id of a session, and stays through its regenerations. Each generation has
 * a record of its own (see generations.ts), so that record holds the first id, and a note under the first
 * id names the current record.
 */
import { hiddenField } from "../../base/hidden-field.ts";
import { aliasNotePrefix, currentIdName } from "../../base/stored-names.ts";
import { ignoreOutage } from "../../client/ignored-errors.ts";
import type { OldSession } from "../../client/store-calls.ts";
import { logout } from "../connect/own-calls.ts";
import { ackLocal } from "../engine/acks.ts";
import type { Baseline } from "../engine/baseline.ts";
import { digestOf } from "../engine/digests.ts";
import { asDuration } from "../engine/durations.ts";
import type { SessionEngine } from "../engine/session-engine.ts";
import { limits } from "../limits.ts";

/** The first id of each session that has had another since. */
export const storeIds = hiddenField<string>();

export class StoreIdNotes {
  readonly #engine: SessionEngine;

  constructor(engine: SessionEngine) {
    this.#engine = engine;
  }

  /** The note for a session with this first id and idle timeout. It outlasts the session; see `renew`. */
  aliasOf(storeId: string, idleMs: number): NonNullable<OldSession["alias"]> {
    const id = aliasNotePrefix + digestOf(this.#engine.sessions.idOf(storeId));
    return { id, idleMs: asDuration(idleMs + 2 * limits.aliasRenewalMs) };
  }

  /** Returns the id that the session with this first id has now, or undefined if that is no first id. */
  async currentOf(storeId: unknown): Promise<string | undefined> {
    const { client, sessions } = this.#engine;
    if (!sessions.canHold(storeId)) return undefined;
    const current = (await client.get(this.aliasOf(storeId, 0).id))?.attributes[currentIdName];
    return typeof current === "string" ? current.slice(sessions.prefix.length) : undefined;
  }

  /** Ends the session with this id, or with this first id. */
  async revoke(id: string): Promise<void> {
    const wasLive = await this.#engine.destroy(id);
    const current = await (wasLive ? this.currentOf(id).catch(ignoreOutage) : this.currentOf(id));
    // Either id may have a successor that the note does not name yet.
    if (current !== undefined)
      await Promise.all([id, current].map((each) => this.#engine.destroy(each, logout)));
  }

  /** Call this after a save. It renews the note whenever the session's end has moved into another hour. */
  async renew(baseline: Baseline, endBeforeMs: number): Promise<void> {
    const [storeId, { expiresAt = 0 }] = [storeIds.get(baseline), baseline.snapshot];
    const hourOf = (ms: number) => Math.floor(ms / limits.aliasRenewalMs);
    if (storeId === undefined || baseline.state !== "stored") return;
    if (hourOf(expiresAt) <= hourOf(endBeforeMs)) return;
    const { client, sessions } = this.#engine;
    const { id, idleMs } = this.aliasOf(storeId, expiresAt - Date.now());
    const current = { [currentIdName]: sessions.idOf(baseline.id) };
    // The session's own save reports an outage, and the note lasts until the next renewal.
    await client.set(id, current, { idleMs, absoluteMs: 0, ...ackLocal }).catch(ignoreOutage);
  }
}
