/** Merges batches of keys into the target, in such a way that the run may end at any moment. */
import type { Endpoint } from "./endpoint.ts";
import {
  type Change,
  Conflict,
  type Content,
  changedItemsOf,
  type KeyAccess,
  NativeSession,
  NotMoved,
  partlyChanged,
} from "./key-access.ts";
import { ImportCost } from "./key-cost.ts";
import { limits } from "./limits.ts";
import { isTooLongForNote, type Note, type Notes, noteBytes, notesDatabase } from "./notes.ts";
import type { SidecarRoom } from "./sidecar-room.ts";
import { baseOf, isAsNoted, merge, type Outcome, type Version } from "./three-way.ts";

export interface Route {
  readonly from: KeyAccess;
  readonly to: KeyAccess;
  readonly target: Endpoint;
  readonly notes: Notes;
  /** It is undefined if the target is a Redis, or may evict. */
  readonly room: SidecarRoom | undefined;
  readonly database: number;
  /** Whether there were no notes when the run began. */
  readonly isFirstRun: boolean;
  /** Whether a key that the target lacks is copied even if it has a note. */
  readonly isFresh: boolean;
}

export class Summary {
  readonly counts = { copied: 0, removed: 0, prolonged: 0, shortened: 0, unchanged: 0, kept: 0 };
  /** The number of `kept` keys that the target has deleted or lost. */
  deleted = 0;
  /** The number of `kept` keys without a note, of which nobody knows which side is newer. */
  unnoted = 0;
  /** The number of keys for each reason. */
  readonly notMoved = new Map<string, number>();
  /** When the oldest of the notes that the run leaves behind was written. */
  oldestNoteMs = Date.now();
  /** Whether notes of earlier runs were gone, so that the run could not find all changes. */
  isLate = false;
}

/** A key as the source has it, with its note from the last run. */
interface Found {
  readonly key: Buffer;
  readonly source: Content | undefined;
  readonly note: Note | undefined;
}

interface Step extends Change {
  readonly outcome: Outcome;
  readonly base: Version | undefined;
  readonly note: Note | undefined;
}

/** Moves one batch at a time, and counts the outcome for each key. */
export class Mover {
  readonly #route: Route;
  readonly #tally: Summary;

  constructor(route: Route, tally: Summary) {
    this.#route = route;
    this.#tally = tally;
  }

  /** Reads the keys from the source once, however often their writes have to be split or repeated. */
  async move(batch: readonly Buffer[]): Promise<void> {
    const { notes, target } = this.#route;
    const keys = batch.filter((key) => !isTooLongForNote(notes.prefix, key));
    for (let left = batch.length - keys.length; left > 0; left--)
      this.#countNotMoved("whose name is too long");
    await this.#inParts(keys, async (some) => {
      const open = await this.#read(some);
      for (const group of target.isSidecar ? transactionsOf(open) : [open]) {
        await this.#inParts(group, async (found, isRetry) => {
          // The last try may have written a part of a collection, and noted that.
          await this.#copy(isRetry ? await this.#withNotes(found) : found);
        });
      }
    });
  }

  /** Failed work is retried in parts and then key by key, so that one key cannot block the others. */
  async #inParts<T>(
    all: readonly T[],
    work: (some: readonly T[], isRetry: boolean) => Promise<void>,
    tries = 1,
  ): Promise<void> {
    try {
      if (all.length > 0) await work(all, tries > 1);
    } catch (error) {
      if (!(error instanceof Conflict || error instanceof NotMoved)) throw error;
      const count = all.length > limits.migrationBatchKeys ? limits.migrationBatchKeys : 1;
      if (all.length > 1) {
        for (let at = 0; at < all.length; at += count)
          await this.#inParts(all.slice(at, at + count), work);
      } else if (error instanceof NotMoved) this.#countNotMoved(error.message);
      else if (tries < limits.migrationTriesMax) await this.#inParts(all, work, tries + 1);
      else this.#countNotMoved("that kept changing during the copy");
    }
  }

  /** Returns the keys that have to be compared with the target, and counts the others. */
  async #read(keys: readonly Buffer[]): Promise<Found[]> {
    const { from, notes, target, isFirstRun, isFresh } = this.#route;
    const [noted, sources] = await both(isFirstRun ? [] : notes.get(keys), from.read(keys));
    // A repeated import need not look at most keys in the cluster. An export does, to notice an emptied Redis.
    const maySkip = target.isSidecar && !isFresh;
    const nowMs = Date.now();
    const open: Found[] = [];
    for (const [at, key] of keys.entries()) {
      const [source, note] = [sources[at], noted[at]];
      if (source instanceof NotMoved) this.#countNotMoved(source.message);
      else if (maySkip && isSettled(source, note, nowMs)) {
        this.#tally.counts.unchanged += 1;
        this.#countLeftNote(note);
      } else open.push({ key, source, note });
    }
    return open;
  }

  async #withNotes(found: readonly Found[]): Promise<Found[]> {
    const noted = await this.#route.notes.get(found.map(({ key }) => key));
    return found.map((each, at) => ({ ...each, note: noted[at] }));
  }

  /** `written` is the part of a collection that the last call has written, and still watches. */
  async #copy(found: readonly Found[], written?: Content): Promise<void> {
    const { to, room } = this.#route;
    const keys = found.map(({ key }) => key);
    if (written === undefined) await to.watch(keys);
    const targets = written === undefined ? await to.read(keys) : [written];
    const plans = found.map((each, at) => this.#planOf(each, targets[at]));
    const steps = plans.flatMap((plan) => (plan instanceof NotMoved ? [] : plan));
    const part = this.#firstPartOf(steps);
    let taken = part ? [part] : steps;
    const growth = room === undefined ? 0 : this.#growthOf(taken);
    const refused = await this.#route.target.serialized(async () => {
      // Logouts need no room, and must reach a full sidecar too.
      if (growth > 0 && (await room?.fits(growth)) === false)
        taken = taken.filter(({ outcome }) => outcome === "removed");
      return await this.#write(taken, part?.key);
    });
    for (const plan of [...plans, ...refused.values()])
      if (plan instanceof NotMoved) this.#countNotMoved(plan.message);
    if (part !== undefined && taken.length > 0 && refused.size === 0) {
      await this.#copy(await this.#withNotes(found), part.after);
      return;
    }
    for (const { key, before, outcome, base } of steps) {
      if (!refused.has(key)) this.#tally.counts[outcome] += 1;
      if (outcome === "kept" && before === undefined) this.#tally.deleted += 1;
      if (outcome === "kept" && base === undefined) this.#tally.unnoted += 1;
    }
  }

  #planOf({ key, source, note }: Found, target: Content | NotMoved | undefined): Step | NotMoved {
    if (target instanceof NativeSession && note !== undefined) {
      // A store for Node has saved this session since it was imported.
      const base = note.version ?? note.announced?.version;
      return { key, before: source, after: source, outcome: "kept", base, note };
    }
    if (target instanceof NotMoved) return target;
    const [redis, sidecar] = this.#route.target.isSidecar ? [source, target] : [target, source];
    const isLost = this.#route.isFresh && target === undefined;
    const base = isLost ? undefined : baseOf(note, { redis, sidecar });
    const outcome = merge({ source, target, base }, Date.now());
    return { key, before: target, after: source, outcome, base, note };
  }

  /**
   * Writes keys and their notes, and returns the keys that the target has refused. The next run would
   * take a key without its note for a save of the target, and a note without its key for a logout. So
   * a sidecar gets both in one transaction. If the key goes to Redis, or may be refused as too large,
   * its note announces the write first.
   */
  async #write(steps: readonly Step[], watched?: Buffer): Promise<Map<Buffer, NotMoved>> {
    const { to, notes, target, database } = this.#route;
    const side = target.isSidecar ? "sidecar" : "redis";
    const merged = steps.filter(({ outcome }) => outcome !== "kept");
    const changes = merged.filter(({ outcome }) => outcome !== "unchanged");
    const apart = new Set(changes.filter(({ after }) => !target.isSidecar || mayBeRefused(after)));
    const commands = target.isSidecar ? await notes.toMarkSessions(database, merged) : [];
    for (const step of steps) {
      const { key, outcome, after, base, note } = step;
      if (apart.has(step)) continue;
      if (outcome !== "kept") commands.push(notes.toSet(key, after));
      // Without its note, a key that the target has deleted would be copied again.
      else if (note?.needsRenewal) commands.push(notes.toSet(key, base));
      else this.#countLeftNote(note);
    }
    // The next run could not see whether a new TTL has arrived, and can safely send it again.
    const announced = [...apart].filter(
      ({ outcome }) => outcome !== "prolonged" && outcome !== "shortened",
    );
    const isOneTransaction = target.isSidecar && changes.length > 0;
    await notes.run([
      ...(isOneTransaction ? [] : commands),
      ...announced.map(({ key, base, after }) => notes.toSet(key, base, { side, version: after })),
    ]);
    if (changes.length === 0) return new Map();
    const beside = { database: notesDatabase, commands: isOneTransaction ? commands : [] };
    const refused = await to.write(changes, { beside, watched });
    const open = changes.filter((step) => apart.has(step) || refused.has(step.key));
    // A list is deleted before it is written, which the next run must not take for a logout.
    const leftOf = ({ base, after, outcome }: Step) =>
      after?.type === "list" && outcome === "copied" ? undefined : base;
    await notes.run(
      open.map((step) => notes.toSet(step.key, refused.has(step.key) ? leftOf(step) : step.after)),
    );
    return refused;
  }

  /**
   * A long transaction would block a sidecar, and outlast its lease. So a large collection is written
   * in parts, each with its own note, from which a later run can go on.
   */
  #firstPartOf(steps: readonly Step[]): Step | undefined {
    const { target, database } = this.#route;
    const copied = target.isSidecar ? steps.filter(({ outcome }) => outcome === "copied") : [];
    const items = copied.reduce((sum, step) => sum + changedItemsOf(step).length, 0);
    const [step] = copied;
    if (items <= limits.migrationItemsPerTransactionMax || step?.after === undefined)
      return undefined;
    if (steps.length > 1) throw new Conflict();
    if (step.after.type === "list") return undefined;
    if (costOf(database, step.key, step.after).isTooLarge(true)) throw new NotMoved("too large");
    return { ...step, after: partlyChanged(step, limits.migrationItemsPerTransactionMax) };
  }

  /** Returns the memory that these steps add to a sidecar. A key that it will refuse adds none. */
  #growthOf(steps: readonly Step[]): number {
    const { database, notes } = this.#route;
    const bytesOf = (key: Buffer, content: Content | undefined) => {
      if (content === undefined) return 0;
      const cost = costOf(database, key, content);
      // The sidecar may have a rule for any key.
      return cost.isTooLarge(true) ? 0 : cost.bytes;
    };
    let bytes = 0;
    for (const { key, before, after, outcome, note } of steps) {
      if (outcome === "kept") continue;
      if (outcome === "copied") bytes += bytesOf(key, after) - bytesOf(key, before);
      if (after !== undefined && note === undefined) bytes += noteBytes(notes.prefix, key);
    }
    return bytes;
  }

  #countLeftNote(note: Note | undefined): void {
    if (note) this.#tally.oldestNoteMs = Math.min(this.#tally.oldestNoteMs, note.writtenMs);
  }

  #countNotMoved(reason: string): void {
    const { notMoved } = this.#tally;
    notMoved.set(reason, (notMoved.get(reason) ?? 0) + 1);
  }
}

function isSettled(source: Content | undefined, note: Note | undefined, nowMs: number): boolean {
  if (source === undefined || note?.version === undefined) return false;
  return !note.needsRenewal && isAsNoted(source, note.version, nowMs);
}

/** Groups keys so that the items of each group fit one transaction. A larger key is alone. */
function transactionsOf(found: readonly Found[]): Found[][] {
  const groups: Found[][] = [];
  let items = Number.POSITIVE_INFINITY;
  for (const each of found) {
    const own = each.source?.items.size ?? 0;
    if (items + own > limits.migrationItemsPerTransactionMax) {
      groups.push([]);
      items = 0;
    }
    groups.at(-1)?.push(each);
    items += own;
  }
  return groups;
}

/** A sidecar takes a large value only for a key that it knows as a session, which its settings decide. */
function mayBeRefused(content: Content | undefined): boolean {
  let bytes = 0;
  for (const [name, value] of content?.items ?? []) bytes += name.length + value.length;
  return bytes > limits.migrationAcceptedBytesMax;
}

/** Like `Promise.all`, but leaves no request in flight after a failure. */
async function both<One, Other>(
  one: One | Promise<One>,
  other: Promise<Other>,
): Promise<[One, Other]> {
  await Promise.allSettled([one, other]);
  return [await one, await other];
}

function costOf(database: number, key: Buffer, content: Content): ImportCost {
  const cost = new ImportCost(database, key.toString("latin1"), content.type);
  for (const [name, value] of content.items) cost.add(name, value.length);
  return cost;
}
