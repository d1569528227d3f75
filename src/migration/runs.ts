/**
 * Remembers the runs between one Redis and the cluster for much longer than their notes last. Without
 * a note, a run cannot tell a logout from a key of the target's own, so it has to know that notes are gone.
 */
import { importMarkPrefix } from "../base/import-marks.ts";
import { limits as protocolLimits } from "../protocol/limits.ts";
import type { Endpoint } from "./endpoint.ts";
import { type Command, KeyAccess } from "./key-access.ts";
import { idOfServer, noteLifeMs, notesDatabase, prefixOfServer } from "./notes.ts";

/** The keys that a run covers. */
export interface Scope {
  readonly database: number;
  readonly pattern: string;
}

/**
 * A run with `--fresh` is `forgetting` while it deletes the old notes, and then `fresh` until it has
 * ended. So the run after an interruption knows whose notes it finds.
 */
type State = "forgetting" | "fresh" | "usual";

/**
 * One hash has the state of each scope. Beside it, each scope has a sentinel: a key that expires with
 * the oldest note of the scope, and that a full sidecar evicts as readily as the notes.
 */
export class Runs {
  readonly #access: KeyAccess;
  readonly #name: string;
  readonly #sentinelPrefix: string;
  readonly #states = new Map<string, State>();

  private constructor(sidecar: Endpoint, redis: Endpoint) {
    this.#access = new KeyAccess(sidecar, notesDatabase);
    // Under the prefix of the marks, a sidecar evicts the hash last.
    this.#name = `${importMarkPrefix}runs:${idOfServer(redis)}`;
    this.#sentinelPrefix = `${prefixOfServer(redis)}sentinel:`;
  }

  static async read(sidecar: Endpoint, redis: Endpoint): Promise<Runs> {
    const runs = new Runs(sidecar, redis);
    const [reply] = await runs.#access.ask([["HGETALL", runs.#name]]);
    const texts = (reply as Buffer[]).map(String);
    for (let at = 0; at < texts.length; at += 2)
      runs.#states.set(texts[at] as string, texts[at + 1] as State);
    return runs;
  }

  /** The scopes of the earlier runs. */
  get scopes(): Scope[] {
    return Array.from(this.#states.keys(), (field) => ({
      database: Number.parseInt(field, 10),
      pattern: field.slice(field.indexOf(":") + 1),
    }));
  }

  /** Whether notes that earlier runs have written for keys of this scope are gone. */
  async hasLostNotes(scope: Scope): Promise<boolean> {
    const sentinels = [scope, { ...scope, pattern: "*" }].map((each) => this.#sentinelOf(each));
    if ((await this.#access.ask([["EXISTS", ...sentinels]]))[0] !== 0) return false;
    const others = this.scopes.filter((other) => mayOverlap(scope, other));
    const found = await this.#access.ask(others.map((each) => ["EXISTS", this.#sentinelOf(each)]));
    return found.includes(0);
  }

  /** Records a run before it writes a note. `forget` deletes the notes of the scope. */
  async begin(scope: Scope, isFresh: boolean, forget: () => Promise<void>): Promise<void> {
    const state = this.#states.get(fieldOf(scope));
    const sentinel: Command = ["SET", this.#sentinelOf(scope), "", "PX", `${noteLifeMs}`];
    const isLate = await this.hasLostNotes(scope);
    const isResumed = state === "fresh" && !isLate;
    if (state === "forgetting" || (isFresh && !isResumed)) {
      await this.#access.ask(this.#setState(scope, "forgetting"));
      await forget();
      await this.#access.ask([sentinel, ...this.#setState(scope, "fresh")]);
    } else if (state === undefined && !isLate) {
      await this.#access.ask([sentinel, ...this.#setState(scope, "usual")]);
    }
  }

  /** Records that every key of the scope has a note, of which the oldest is from `oldestMs`. */
  async end(scope: Scope, oldestMs: number): Promise<void> {
    const leftMs = String(Math.max(1, oldestMs + noteLifeMs - Date.now()));
    await this.#access.ask([
      ["SET", this.#sentinelOf(scope), "", "PX", leftMs],
      ...this.#setState(scope, "usual"),
    ]);
  }

  #setState(scope: Scope, state: State): Command[] {
    // A key without any expiry would make the cluster refuse old disks sooner.
    return [
      ["HSET", this.#name, fieldOf(scope), state],
      ["PEXPIRE", this.#name, `${protocolLimits.durationMsMax}`],
    ];
  }

  #sentinelOf(scope: Scope): string {
    return this.#sentinelPrefix + fieldOf(scope);
  }
}

function fieldOf({ database, pattern }: Scope): string {
  return `${database}:${pattern}`;
}

/** Two patterns have no key in common if their texts before the first wildcard differ. */
function mayOverlap(one: Scope, other: Scope): boolean {
  const [a = "", b = ""] = [one, other].map(({ pattern }) => pattern.split(/[*?[\\]/)[0]);
  return one.database === other.database && (a.startsWith(b) || b.startsWith(a));
}
