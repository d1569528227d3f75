import type { DestroyAllResult, Session } from "../../client/connect.ts";
import type { Visit } from "../engine/consistency.ts";
import { ignoreOutage } from "../engine/ignored-errors.ts";
import type { OwnedSessions } from "../engine/namespace.ts";
import type { PlannedSave, SessionSource, SourceWrapper } from "../engine/session-source.ts";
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

  load(id: string, visit: Visit | undefined): Promise<Session | undefined> {
    return this.#imported.load(id, () => this.#own.load(id, visit));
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

  async destroy(id: string): Promise<boolean> {
    const ending = { id, isReused: false };
    this.#endings.add(ending);
    try {
      const wasLive = await this.#own.destroy(id);
      const destroying = this.#imported.destroyKey(id);
      const wasImported = await (wasLive ? destroying.catch(ignoreOutage) : destroying);
      // Another request may have renamed the imported key after the first destroy.
      if (wasImported !== undefined && !ending.isReused) await this.#own.destroy(id);
      return wasLive || wasImported === true;
    } finally {
      this.#endings.delete(ending);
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
