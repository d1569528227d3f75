import { endName, storeIdName, storeMarkName } from "../../base/stored-names.ts";
import type { Session } from "../../client/connect.ts";
import { type Attribute, attributesOf, withAttributes } from "../engine/attributes.ts";
import type { Baseline } from "../engine/baseline.ts";
import type { Visit } from "../engine/consistency.ts";
import { endOf, isOver } from "../engine/fixed-end.ts";
import type { SessionEngine } from "../engine/session-engine.ts";
import type { Wanted } from "../engine/session-writes.ts";
import {
  attributeWithCookie,
  cookieFrom,
  idleMsOf,
  type StoredSession,
  storedLengthOf,
} from "./stored-cookie.ts";

/** `session` is undefined if it could not be loaded. Each framework makes its own substitute. */
export interface LoadedSession {
  readonly session: StoredSession | undefined;
  readonly baseline: Baseline;
}

interface SaveOptions extends Pick<Wanted, "isWhole" | "isAsked" | "mayRestart" | "repeatsCookie"> {
  /** The value of `storeIdName`. */
  readonly storeId?: string | undefined;
  /** A key of the session object that is not stored. */
  readonly omitted?: string | undefined;
}

/** Loads and saves sessions for Express and Fastify, whose session objects contain their cookie, as in Connect. */
export class ConnectSessions {
  protected readonly engine: SessionEngine;
  readonly #reserved: object;

  /** `reserved` has a property for each name that the framework's session objects reserve. */
  constructor(engine: SessionEngine, reserved: object) {
    this.engine = engine;
    this.#reserved = reserved;
  }

  async load(id: string, visit: Visit | undefined): Promise<LoadedSession | "none" | "replaced"> {
    const loaded = await this.engine.load(id, visit);
    if (loaded === "lost")
      return { session: undefined, baseline: this.engine.emptyBaseline(id, "lost") };
    return typeof loaded === "string" ? loaded : this.take(id, loaded);
  }

  /** Makes the framework's session object, and its baseline, from what the sidecar holds. It modifies `stored`. */
  take(id: string, stored: Session): (LoadedSession & { session: StoredSession }) | "none" {
    if (isOver(stored)) return "none";
    const { attributes: values, expiresAt } = stored;
    const cookie = cookieFrom(values.cookie, expiresAt, Date.now());
    const endMs = endOf(stored);
    if (endMs !== undefined) Object.assign(cookie, { expires: new Date(endMs).toISOString() });
    values.cookie = cookie;
    const { session, attributes } = withAttributes(values, this.#reserved, attributeWithCookie);
    if (endMs !== undefined) delete session[endName];
    const idleMs = storedLengthOf(session) ?? this.engine.idleMs;
    return { session, baseline: this.engine.baselineOf(id, stored, attributes, idleMs) };
  }

  async save(
    baseline: Baseline,
    session: object,
    { isWhole, isAsked, mayRestart, repeatsCookie, omitted, storeId }: SaveOptions,
  ): Promise<void> {
    const [{ engine }, { id, state, snapshot }] = [this, baseline];
    const attributes = this.attributesOf(session);
    if (omitted !== undefined) attributes.delete(omitted);
    if (storeId !== undefined) attributes.set(storeIdName, storeId);
    // A login that failed in an outage leaves an empty new session, which frameworks try to save.
    if (state === "absent" && isEmpty(attributes) && engine.outages.has(id)) return;
    if (state === "lost") attributes.delete("cookie");
    // A store without a prefix knows its sessions by their cookie, which the app's own object may lack.
    else if (!attributes.has("cookie")) attributes.set(storeMarkName, engine.sessions.prefix);
    const idleMs = this.idleMsOf(baseline, session);
    const owner = engine.owners.toSave(snapshot, session);
    // An object that no framework has made has an id of the app's choice, which may be in use.
    const replacesAll = state === "absent" && !("regenerate" in session);
    const holdsCookie = true;
    await engine.save(baseline, {
      attributes,
      idleMs,
      owner,
      isWhole,
      isAsked,
      mayRestart,
      replacesAll,
      repeatsCookie,
      holdsCookie,
    });
  }

  attributesOf(session: object): Map<string, Attribute> {
    return attributesOf(session, this.#reserved, attributeWithCookie);
  }

  idleMsOf({ snapshot }: Baseline, session: object): number {
    return idleMsOf(session, Date.now(), snapshot.idleMs) ?? this.engine.idleMs;
  }
}

/** Whether a session holds nothing but its cookie. */
export function isEmpty(attributes: ReadonlyMap<string, Attribute>): boolean {
  return attributes.size === Number(attributes.has("cookie"));
}
