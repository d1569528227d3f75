import { randomBytes } from "node:crypto";
import type { EventEmitter } from "node:events";
import { Baseline } from "./baseline.ts";
import { asDuration, durationMsMax } from "./cookie-session.ts";
import { endName, endOf, isOver } from "./fixed-end.ts";
import { markName } from "./namespace.ts";
import { partsOf, withParts } from "./parts.ts";
import { type SessionEngine, touchWindowMs } from "./session-engine.ts";
import { type SharedOptions, sharedEngine } from "./shared-engine.ts";
import type { StoreOptions } from "./store-options.ts";

export interface RequestSessionOptions
  extends SharedOptions,
    Pick<StoreOptions, "idleMs" | "onUnavailable" | "owner"> {}

type Data = Record<string, unknown>;

const idBytes = 24;
/** The names that the data of a session cannot have. */
const reserved: object = Object.assign(Object.create(null), {
  ["__proto__"]: null,
  [endName]: null,
  [markName]: null,
});

/**
 * Sessions for frameworks that leave the ids to their store. No id is ever used again, and none that
 * a browser has made up, so a login after a logout is a new session and a late save is dropped.
 */
export class RequestSessions {
  readonly engine: SessionEngine;
  readonly #idleMsMax: number;

  constructor(place: string, options: RequestSessionOptions, events: EventEmitter) {
    const names = ["idleMs", "onUnavailable", "owner", "cookie"];
    this.engine = sharedEngine(place, options, names, events);
    this.#idleMsMax = options.idleMs === undefined ? durationMsMax : this.engine.idleMs;
  }

  /** Loads the session that a cookie names, which counts as a use, or prepares a new one. */
  async open(cookieValue: unknown): Promise<RequestSession> {
    const { engine } = this;
    const id = isSessionId(cookieValue) ? cookieValue : "";
    const loaded = id === "" ? "none" : await engine.load(id, undefined);
    if (loaded === "lost") return new RequestSession(this, id, new Baseline(id, "lost"));
    if (loaded === "none" || isOver(loaded)) return new RequestSession(this, id, absent());
    const { session, parts } = withParts(loaded.attributes, reserved);
    const endMs = endOf(loaded);
    if (endMs !== undefined) parts.set(endName, endMs);
    const idleMs = this.idleMsUntil(endMs);
    const baseline = engine.baselineOf(id, loaded, parts, idleMs);
    await engine.touch(baseline, Math.max(1, idleMs));
    return new RequestSession(this, id, baseline, session, endMs);
  }

  /** How long a session may be unused. One with a fixed end has no other limit unless the app sets one. */
  idleMsUntil(endMs: number | undefined): number {
    if (endMs === undefined) return this.engine.idleMs;
    return Math.min(asDuration(endMs - Date.now()), this.#idleMsMax);
  }
}

/** The session of one request. */
export class RequestSession {
  data: Data;
  readonly #sessions: RequestSessions;
  /** The id that the browser sent, or "". That session may still be on its way to this node. */
  #named: string;
  #baseline: Baseline;
  #endMs: number | undefined;
  #idleMs: number;

  constructor(
    sessions: RequestSessions,
    named: string,
    baseline: Baseline,
    data: Data = {},
    endMs?: number,
  ) {
    this.data = data;
    this.#sessions = sessions;
    this.#named = named;
    this.#baseline = baseline;
    this.#endMs = endMs;
    this.#idleMs = baseline.idleMs ?? sessions.idleMsUntil(endMs);
  }

  /** Undefined until the session is stored, and while it cannot be loaded. */
  get id(): string | undefined {
    return this.#baseline.standing === "stored" ? this.#baseline.id : undefined;
  }

  /** Sets the fixed end for the next save. An end that has hardly moved is not worth a write. */
  endAt(endMs: number | undefined): void {
    const before = this.#endMs;
    if (endMs === before) return;
    const isNear =
      endMs !== undefined &&
      before !== undefined &&
      Math.abs(endMs - before) <= touchWindowMs(endMs - Date.now());
    if (isNear) return;
    this.#endMs = endMs;
    this.#idleMs = this.#sessions.idleMsUntil(endMs);
  }

  /** Stores what this request has changed, unless the session was destroyed meanwhile. */
  async save(): Promise<void> {
    const { engine } = this.#sessions;
    const parts = partsOf(this.data, reserved);
    const isLost = this.#baseline.standing === "lost";
    if (this.#endMs !== undefined && !isLost) parts.set(endName, this.#endMs);
    const owner = engine.ownerOf(this.data);
    await engine.save(this.#baseline, { parts, idleMs: this.#idleMs, owner });
  }

  /**
   * Moves the session to a new id. If it has ended meanwhile, only the changes of this request stay,
   * so that a slow request cannot carry a user past a logout.
   */
  async regenerate(): Promise<void> {
    const baseline = this.#baseline;
    const newId = drawId();
    if (this.id !== undefined && (await this.#sessions.engine.rotate(this.id, newId))) {
      this.#baseline = baseline.under(newId);
      this.#named = "";
      return;
    }
    const { set } = baseline.changesTo(partsOf(this.data, reserved));
    await this.destroy();
    for (const name of Object.keys(this.data)) if (!set.has(name)) delete this.data[name];
  }

  /** Ends the session. A later save starts a new one. */
  async destroy(): Promise<void> {
    const id = this.id ?? this.#named;
    if (id !== "") await this.#sessions.engine.destroy(id);
    this.#named = "";
    this.#baseline = absent();
    this.endAt(undefined);
  }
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
