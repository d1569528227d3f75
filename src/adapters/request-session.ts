import { randomBytes } from "node:crypto";
import type { EventEmitter } from "node:events";
import { Baseline } from "./baseline.ts";
import { asDuration, durationMsMax } from "./cookie-session.ts";
import { endName, endOf, isOver } from "./fixed-end.ts";
import { Inheritance } from "./inheritance.ts";
import { markName } from "./namespace.ts";
import { type Part, partsOf, valuesOf, withParts } from "./parts.ts";
import type { Former } from "./rotations.ts";
import { type SessionEngine, touchWindowMs } from "./session-engine.ts";
import { type SharedOptions, sharedEngine } from "./shared-engine.ts";
import type { StoreOptions } from "./store-options.ts";

// biome-ignore lint/suspicious/noExplicitAny: without a type of the data, only the app knows it
export type AnyData = Record<string, any>;

/** It is declared as a method, so that a function for a narrower type of data fits as well. */
type OwnerOf<Values> = { of(data: Values): string | number | null | undefined }["of"];

export interface RequestSessionOptions<Values = AnyData>
  extends SharedOptions,
    Pick<StoreOptions, "idleMs" | "onUnavailable"> {
  /**
   * Returns the id of a session's user, or nothing for a guest. It lets `destroyAll` find a user's
   * sessions, and makes a login as another user discard the previous user's data.
   */
  readonly owner?: OwnerOf<string extends keyof Values ? AnyData : Partial<Values>> | undefined;
}

/** When a session ends, if the store's `idleMs` does not decide that. */
export interface Lifetime {
  /** It ends at this time however it is used. */
  readonly endMs?: number | undefined;
  /** It ends when it has been unused for so long. */
  readonly idleMs?: number | undefined;
}

type Data = Record<string, unknown>;

const idBytes = 24;
/** A browser has several cookies of one name after their domain or path has changed. */
export const cookiesMax = 4;
const idleName = "sessioncast.idle";
/** The names that the data of a session cannot have. */
const reserved: object = Object.assign(Object.create(null), {
  ["__proto__"]: null,
  [endName]: null,
  [idleName]: null,
  [markName]: null,
});

/**
 * Sessions for frameworks that leave the ids to their store. No id is ever used again, and none that
 * a browser has made up, so a login after a logout is a new session and a late save is dropped.
 */
export class RequestSessions {
  readonly engine: SessionEngine;
  readonly #idleMsMax: number;

  constructor(place: string, options: RequestSessionOptions<never>, events: EventEmitter) {
    const names = ["idleMs", "onUnavailable", "owner", "cookie"];
    this.engine = sharedEngine(place, options as StoreOptions, names, events);
    this.#idleMsMax = options.idleMs === undefined ? durationMsMax : this.engine.idleMs;
  }

  /** Loads the live session among those that the cookies name, which counts as a use, or prepares a new one. */
  async open(cookieValues: readonly unknown[]): Promise<RequestSession> {
    const { engine } = this;
    // Browsers send the newest cookie last.
    const named = [...new Set(cookieValues.filter(isSessionId))].reverse().slice(0, cookiesMax);
    let found: Opened = { named };
    for (const id of named) {
      const loaded = await engine.loadNamed(id, undefined);
      if (loaded === "lost")
        return new RequestSession(this, { named, baseline: new Baseline(id, "lost") });
      if (loaded === "none") continue;
      if ("former" in loaded) {
        const { session: data } = withParts(loaded.shown, reserved);
        found = { named, baseline: new Baseline(id, "replaced"), data, former: loaded.shown };
      } else if (!isOver(loaded)) {
        const { session: data, parts } = withParts(loaded.attributes, reserved);
        const own = loaded.attributes[idleName];
        const lifetime = {
          endMs: endOf(loaded),
          idleMs: typeof own === "number" ? own : undefined,
        };
        const idleMs = this.idleMsOf(lifetime);
        const baseline = engine.baselineOf(id, loaded, withLifetime(parts, lifetime), idleMs);
        await engine.touch(baseline, Math.max(1, idleMs));
        return new RequestSession(this, { named, baseline, data, lifetime });
      }
    }
    return new RequestSession(this, found);
  }

  /** How long a session may be unused. One with a fixed end has no other limit unless the app sets one. */
  idleMsOf({ endMs, idleMs }: Lifetime): number {
    if (endMs === undefined) return idleMs ?? this.engine.idleMs;
    return Math.min(asDuration(endMs - Date.now()), idleMs ?? this.#idleMsMax);
  }
}

interface Opened {
  /** The ids that the browser has sent. Such a session may still be on its way to this node. */
  readonly named: readonly string[];
  /** Undefined: there is no session. A read draws no id, which Next.js forbids while it prerenders. */
  readonly baseline?: Baseline;
  readonly data?: Data;
  readonly lifetime?: Lifetime;
  /** What the session held before the login that has replaced its id. */
  readonly former?: Former;
}

/** The session of one request. */
export class RequestSession {
  data: Data;
  /** What this request's login has carried over from a user's session. */
  inheritance: Inheritance | undefined;
  readonly #sessions: RequestSessions;
  readonly #former: Former;
  #named: readonly string[];
  #baseline: Baseline | undefined;
  #lifetime: Lifetime;
  #idleMs: number;

  constructor(sessions: RequestSessions, opened: Opened) {
    const { named, baseline, data = {}, lifetime = {}, former = {} } = opened;
    this.data = data;
    this.#sessions = sessions;
    this.#former = former;
    this.#named = named;
    this.#baseline = baseline;
    this.#lifetime = lifetime;
    this.#idleMs = baseline?.idleMs ?? sessions.idleMsOf(lifetime);
  }

  /** Undefined until the session is stored, and while it cannot be loaded. */
  get id(): string | undefined {
    return this.#baseline?.standing === "stored" ? this.#baseline.id : undefined;
  }

  get lifetime(): Lifetime {
    return this.#lifetime;
  }

  /** Whether a save would be dropped. */
  get isUnsaved(): boolean {
    return this.#baseline?.isUnsaved === true;
  }

  /** Sets the lifetime for the next save. An end that has hardly moved is not worth a write. */
  live(lifetime: Lifetime): void {
    const [{ endMs, idleMs }, before] = [lifetime, this.#lifetime];
    const isNear =
      endMs !== undefined &&
      before.endMs !== undefined &&
      Math.abs(endMs - before.endMs) <= touchWindowMs(endMs - Date.now());
    if (idleMs === before.idleMs && (isNear || endMs === before.endMs)) return;
    this.#lifetime = lifetime;
    this.#idleMs = this.#sessions.idleMsOf(lifetime);
  }

  /** Throws if these values could not be stored. */
  check(values: object): void {
    partsOf({ ...this.data, ...values }, reserved);
  }

  /**
   * Stores what this request has changed, unless the session was destroyed meanwhile. Returns whether
   * there was a change.
   */
  async save(): Promise<boolean> {
    const { engine } = this.#sessions;
    this.#baseline ??= absent();
    const baseline = this.#baseline;
    const forfeited = this.inheritance?.forfeited(this.data, engine.ownerOf(this.data));
    if (forfeited !== undefined) this.inheritance = undefined;
    for (const name of forfeited ?? []) delete this.data[name];
    const parts = withLifetime(
      partsOf(this.data, reserved),
      baseline.isUnsaved ? {} : this.#lifetime,
    );
    const { set, unset } = baseline.changesTo(parts);
    const owner = engine.ownerOf(this.data);
    const isWhole = forfeited !== undefined;
    await engine.save(baseline, { parts, idleMs: this.#idleMs, owner, isWhole });
    return set.size > 0 || unset.some((name) => name !== markName);
  }

  /**
   * Moves the session to a new id. If it was logged out meanwhile, only the changes of this request
   * stay, so that a slow request cannot carry a user past a logout. Another login is no logout.
   */
  async regenerate(): Promise<void> {
    const { engine } = this.#sessions;
    const old =
      this.#baseline?.standing === "replaced" ? this.#recall(this.#baseline) : this.#baseline;
    const next = absent();
    const outcome = old?.standing === "stored" ? await engine.rotate(old, next.id) : "overtaken";
    const owner = old?.owner ?? (old && engine.ownerOf(valuesOf(old.parts)));
    if (
      old === undefined ||
      (outcome === "overtaken" && owner !== null) ||
      old.standing === "absent" ||
      old.standing === "lost" ||
      outcome === "ended"
    ) {
      const { set } = (old ?? next).changesTo(partsOf(this.data, reserved));
      await this.#end((id) => engine.destroy(id));
      for (const name of Object.keys(this.data)) if (!set.has(name)) delete this.data[name];
      return;
    }
    if (owner) this.inheritance = new Inheritance(old, owner);
    this.inheritance?.watch(this.data);
    this.#named = this.#named.filter((id) => id !== old.id);
    next.replaces = old.id;
    this.#baseline = outcome === "moved" ? old.under(next.id) : next;
  }

  /** Ends the session. A later save starts a new one. */
  destroy(): Promise<void> {
    return this.#end((id) => this.#sessions.engine.logOut(id));
  }

  async #end(end: (id: string) => Promise<void>): Promise<void> {
    await Promise.all([...new Set([...this.#named, this.id ?? []].flat())].map(end));
    this.#named = [];
    this.#baseline = undefined;
    this.inheritance = undefined;
    this.live({});
  }

  /** A second login finds what the session held before the first. */
  #recall({ id }: Baseline): Baseline {
    const { session, parts } = withParts(this.#former, reserved);
    for (const [name, value] of Object.entries(session)) {
      if (!Object.hasOwn(this.data, name)) this.data[name] = value;
    }
    return new Baseline(id, "replaced", { parts });
  }
}

function withLifetime(parts: Map<string, Part>, { endMs, idleMs }: Lifetime): Map<string, Part> {
  if (endMs !== undefined) parts.set(endName, endMs);
  return idleMs === undefined ? parts : parts.set(idleName, idleMs);
}

/** A cookie that names anything else, such as a lock or a session of another app, is ignored. */
export function isSessionId(value: unknown): value is string {
  return typeof value === "string" && /^[0-9a-f]{48}$/.test(value);
}

function absent(): Baseline {
  return new Baseline(drawId(), "absent");
}

function drawId(): string {
  return randomBytes(idBytes).toString("hex");
}
