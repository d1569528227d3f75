import { codeOf } from "../../base/error-code.ts";
import { stringName } from "../../base/stored-names.ts";
import type { Client, DestroyAllResult, GetOptions, Session } from "../../client/connect.ts";
import {
  type Ended,
  type EndReason,
  end,
  type Found,
  load,
  plainMiss,
} from "../../client/store-calls.ts";
import { onlyUnprefixed } from "../../client/store-switches.ts";
import { type Ack, ackLocal } from "./acks.ts";
import type { Baseline } from "./baseline.ts";
import type { Consistency, Visit } from "./consistency.ts";
import { type Namespace, type OwnedSessions, ownCopy } from "./namespace.ts";
import { forRenewingRequest, forRequest, isMixed, readRepaired } from "./owner-marks.ts";
import type { Owners } from "./owners.ts";

/** Why a session is destroyed. With `isHeld`, a later write waits for the other nodes in its place. */
export interface Ending {
  readonly reason: EndReason;
  readonly isHeld?: boolean;
}

/** The app ends an id, and nothing else. */
export const revocation: Ending = { reason: "revocation" };

/** A save that the engine wants to make. */
export interface PlannedSave {
  readonly baseline: Baseline;
  /** Whether the save is to replace every session that the source has under this id. */
  readonly replacesAll: boolean;
  /** Makes the save. The source says whether the session is mergeable by now; see `Snapshot`. */
  write(isMergeable: boolean): Promise<unknown>;
}

/**
 * Where the engine finds the sessions of a store. Ids are the app's, without the store's prefix.
 * `OwnSessions` has the sessions that the store has written, and a store may wrap that to add others.
 */
export interface SessionSource {
  /** Returns the session from the near cache, or undefined if it must be loaded. */
  peek(id: string): Session | undefined;
  /** With `renews`, the read also restarts the session's idle timeout if it can. */
  load(id: string, visit: Visit | undefined, renews: boolean): Promise<Found>;
  /** Whether a changed attribute can be merged into this loaded session. */
  isMergeable(loaded: Session): boolean;
  /** Calls `write`, once nothing else that the source holds can undo it. */
  save(planned: PlannedSave): Promise<unknown>;
  /** `applied` says whether the session was live. */
  destroy(id: string, ending: Ending): Promise<Ended>;
  /** Destroys the sessions of these users, apart from the one whose id is `except`. */
  destroyAll(owners: readonly string[], except: string | undefined): Promise<DestroyAllResult>;
  /** Returns the sessions that `destroyAll` would end. Their ids have the store's prefix. */
  ofOwners(owners: readonly string[]): Promise<OwnedSessions>;
  /** Yields all sessions. One that changes meanwhile may come twice. */
  each(): AsyncIterable<Session>;
  count(): Promise<number>;
  clear(): Promise<void>;
}

/** The parts of the engine with which sessions are read and written. */
export interface SourceParts {
  readonly client: Client;
  readonly sessions: Namespace;
  readonly owners: Owners;
  readonly consistency: Consistency | undefined;
  readonly ack: Ack;
}

/** Returns a source that has the store's own sessions, and others. */
export type SourceWrapper = (own: SessionSource, parts: SourceParts) => SessionSource;

/** The sessions that a store has written itself, each as separate attributes under the store's id. */
export class OwnSessions implements SessionSource {
  readonly #parts: SourceParts;
  readonly #onBehind: () => void;

  /** `onBehind` is called when a write that a visit's cookie names has not arrived in time. */
  constructor(parts: SourceParts, onBehind: () => void) {
    this.#parts = parts;
    this.#onBehind = onBehind;
  }

  peek(id: string): Session | undefined {
    const { client, sessions } = this.#parts;
    const copy = client.peek(sessions.idOf(id), ownCopy);
    return copy && (isMixed(copy) || stringName in copy.attributes) ? undefined : copy;
  }

  load(id: string, visit: Visit | undefined, renews: boolean): Promise<Found> {
    const options = renews ? forRenewingRequest : forRequest;
    return readRepaired(() => this.#read(this.#parts.sessions.idOf(id), visit, options));
  }

  isMergeable(): boolean {
    return true;
  }

  save({ write }: PlannedSave): Promise<unknown> {
    return write(true);
  }

  async destroy(id: string, { reason, isHeld }: Ending): Promise<Ended> {
    const { client, sessions, consistency, ack } = this.#parts;
    const ended = await end(client, sessions.idOf(id), reason, isHeld ? ackLocal : ack);
    consistency?.noteWrite(sessions.idOf(id), ended.stamp);
    return ended;
  }

  async destroyAll(
    owners: readonly string[],
    except: string | undefined,
  ): Promise<DestroyAllResult> {
    const { client, sessions, ack } = this.#parts;
    const kept = except === undefined ? undefined : sessions.idOf(except);
    const results = await Promise.all(
      owners.map((owner) =>
        client.destroyAll({ except: kept, owner: sessions.ownerOf(owner), ...ack }),
      ),
    );
    return {
      count: results.reduce((sum, each) => sum + each.count, 0),
      stamp: results.findLast((each) => each.stamp)?.stamp,
      complete: results.every((each) => each.complete),
    };
  }

  ofOwners(owners: readonly string[]): Promise<OwnedSessions> {
    return this.#parts.sessions.ofOwners(owners);
  }

  async *each(): AsyncGenerator<Session> {
    for await (const page of this.#parts.sessions.ownPages()) yield* page;
  }

  /** The sidecar counts if it can, since a read makes a crawler's session look like a returning user's. */
  async count(): Promise<number> {
    const client: { count(only?: symbol): Promise<number> } = this.#parts.client;
    if (this.#parts.sessions.prefix === "") return client.count(onlyUnprefixed);
    let count = 0;
    for await (const page of this.#parts.sessions.ownPages()) count += page.length;
    return count;
  }

  async clear(): Promise<void> {
    const { client, sessions, ack } = this.#parts;
    for await (const page of sessions.ownPages()) {
      await Promise.all(page.map(({ id }) => client.destroy(sessions.idOf(id), ack)));
    }
  }

  #read(id: string, visit: Visit | undefined, options: GetOptions): Promise<Found> {
    const { client, consistency } = this.#parts;
    const stamps =
      visit && !visit.isBehind ? (consistency?.atLeast(visit, id, Date.now()) ?? []) : [];
    if (visit === undefined || stamps.length === 0) return load(client, id, options);
    return this.#readAfter(id, stamps, options).catch((error: unknown) => {
      if (codeOf(error) !== "SESSIONCAST_BEHIND") throw error;
      visit.isBehind = true;
      this.#onBehind();
      return load(client, id, options);
    });
  }

  /** Waits for the writes with these stamps, and returns the last reply, which includes them all. */
  async #readAfter(id: string, stamps: readonly string[], options: GetOptions): Promise<Found> {
    let latest: Found = plainMiss;
    const reads = stamps.map(async (atLeast) => {
      latest = await load(this.#parts.client, id, { atLeast, ...options });
    });
    await Promise.all(reads);
    return latest;
  }
}
