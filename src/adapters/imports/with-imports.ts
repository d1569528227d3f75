import { stringName } from "../../base/stored-names.ts";
import type { DestroyAllResult, Session } from "../../client/connect.ts";
import { ignoreOutage } from "../../client/ignored-errors.ts";
import { type Ended, type Found, isSession, plainMiss } from "../../client/store-calls.ts";
import type { Visit } from "../engine/consistency.ts";
import type { OwnedSessions } from "../engine/namespace.ts";
import type {
  Ending,
  PlannedSave,
  SessionSource,
  SourceWrapper,
} from "../engine/session-source.ts";
import type { StoreOptions } from "../engine/store-options.ts";
import { decoded, ImportedSessions, isImported } from "./imported-sessions.ts";

/** Lets a store also find what `import` has copied from a connect-redis with these options. */
export function withImports(options: StoreOptions): SourceWrapper {
  return (own, parts) => new SourceWithImports(own, new ImportedSessions(parts, options));
}

/** Joins a store's own sessions with the imported ones. `ImportedSessions` explains the races. */
class SourceWithImports implements SessionSource {
  readonly #own: SessionSource;
  readonly #imported: ImportedSessions;
  /** The destroys under way, and whether the app has created a session with that id since. */
  readonly #endings = new Set<{ readonly id: string; isReused: boolean }>();

  constructor(own: SessionSource, imported: ImportedSessions) {
    this.#own = own;
    this.#imported = imported;
  }

  peek(id: string): Session | undefined {
    return this.#own.peek(id);
  }

  async load(id: string, visit: Visit | undefined, renews: boolean): Promise<Found> {
    const found = await this.#own.load(id, visit, renews);
    // Nearly every read ends here, without a further question to the sidecar.
    if (isSession(found) ? !(stringName in found.attributes) : !found.mayBeImported) return found;
    const read = async () => sessionIn(await this.#own.load(id, visit, renews));
    const adopted = await this.#imported.load(id, sessionIn(found), read);
    return adopted ?? (isSession(found) ? plainMiss : found);
  }

  isMergeable(loaded: Session): boolean {
    return !isImported(loaded);
  }

  save(planned: PlannedSave): Promise<unknown> {
    const { id, snapshot, wasStored } = planned.baseline;
    if (!snapshot.isMergeable) return this.#saveImported(planned);
    if (!wasStored) for (const ending of this.#endings) ending.isReused ||= ending.id === id;
    const saved = this.#own.save(planned);
    if (!planned.replacesAll) return saved;
    return saved.then(() => this.#imported.destroyKey(id).catch(ignoreOutage));
  }

  async #saveImported({ baseline: { id }, write }: PlannedSave): Promise<unknown> {
    // Another node's rename of the same key would undo the save.
    await this.#imported.destroyKey(id);
    // If a parallel request has replaced the string, a whole save could undo that request's logout.
    return write(!(await this.#imported.isStillString(id)));
  }

  async destroy(id: string, ending: Ending): Promise<Ended> {
    const underWay = { id, isReused: false };
    this.#endings.add(underWay);
    try {
      const ended = await this.#own.destroy(id, ending);
      if (!ended.mayBeImported) return ended;
      const destroying = this.#imported.destroyKey(id);
      const wasImported = await (ended.applied ? destroying.catch(ignoreOutage) : destroying);
      // Another request may have renamed the imported key after the first destroy.
      if (wasImported !== undefined && !underWay.isReused) await this.#own.destroy(id, ending);
      return wasImported ? { ...ended, applied: true } : ended;
    } finally {
      this.#endings.delete(underWay);
    }
  }

  async destroyAll(
    owners: readonly string[],
    except: string | undefined,
  ): Promise<DestroyAllResult> {
    // An outage must not keep the store's own sessions from ending.
    const knowsOwners = await this.#imported.assignOwners(except).then(() => true, ignoreOutage);
    const result = await this.#own.destroyAll(owners, except);
    return knowsOwners ? result : { ...result, complete: false };
  }

  async ofOwners(owners: readonly string[]): Promise<OwnedSessions> {
    const knowsOwners = await this.#imported.assignOwners(undefined).then(() => true, ignoreOutage);
    const { sessions, complete } = await this.#own.ofOwners(owners);
    const adopted = sessions.map((each) => this.#imported.asAdopted(each));
    return { sessions: await Promise.all(adopted), complete: complete && knowsOwners === true };
  }

  async *each(): AsyncGenerator<Session> {
    // In this order, a session that a request takes over meanwhile is not missed.
    for (const source of [this.#imported, this.#own]) {
      for await (const session of source.each()) yield decoded(session) ?? session;
    }
  }

  async count(): Promise<number> {
    return (await this.#own.count()) + (await this.#imported.count());
  }

  async clear(): Promise<void> {
    await this.#imported.clear();
    await this.#own.clear();
  }
}

function sessionIn(found: Found): Session | undefined {
  return isSession(found) ? found : undefined;
}
