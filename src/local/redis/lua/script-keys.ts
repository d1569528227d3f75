import type { Call, ScriptGuard } from "../call/command.ts";
import { LeaseNeeded } from "../call/lease-needed.ts";
import { limits } from "../limits.ts";
import { Trial } from "./trial.ts";

/**
 * A script's declared keys are leased and loaded, but it may use any other. It cannot wait, and its
 * writes cannot be undone. So it restarts with a wider lease as long as it has written nothing.
 * After that it uses what is in memory, unless that is in doubt.
 */
export class ScriptKeys implements ScriptGuard {
  readonly #script: Call;
  #trial: Trial | undefined;
  readonly #leased: ReadonlySet<string>;
  readonly #unleased = new Set<string>();
  /** Whether it is too late to restart. Earlier commands of a transaction may have written. */
  hasWritten: boolean;

  constructor(script: Call) {
    this.#script = script;
    this.#leased = new Set(script.ids);
    this.hasWritten = script.isQueued;
  }

  /** Runs the script, which is a trial if it has not asked for a lease yet. */
  run<Result>(run: () => Result, needsLease: boolean): Result {
    const script = this.#script;
    if (script.mayClaim || script.restarts > 0) return run();
    if (needsLease) throw new LeaseNeeded([...this.#unleased]);
    this.#trial = new Trial(script, this.#unleased);
    return this.#trial.run(run);
  }

  /** Returns the command as it may run, or throws `LeaseNeeded`. */
  vet(call: Call): Call {
    if (this.#trial === undefined) return call;
    this.expect(call.ids);
    return this.#trial.vet(call);
  }

  declares(id: string): boolean {
    return this.#leased.has(id);
  }

  /** The script is likely to use these, maybe after its first write. */
  expect(ids: readonly string[]): void {
    if (!this.hasWritten) for (const id of ids) if (!this.#leased.has(id)) this.#unleased.add(id);
  }

  /** Runs before each command. Returns false if that cannot run, or throws `LeaseNeeded`. */
  admit(ids: readonly string[], hasEffect: boolean): boolean {
    const { loader } = this.#script;
    // A trial can take back what it writes, and its end does not count as a restart.
    const isWrite = hasEffect && this.#trial === undefined;
    const restarts = this.#script.restarts - 1;
    const others = ids.filter((id) => !this.#leased.has(id));
    const doubted = others.filter(loader.hasDoubt);
    if (!this.hasWritten) {
      for (const id of others) this.#unleased.add(id);
      const fetches = doubted.length > 0 && restarts < limits.scriptFetchesMax;
      const leases = isWrite && this.#unleased.size > 0 && restarts < limits.scriptLeasesMax;
      if (fetches || leases) throw new LeaseNeeded([...this.#unleased]);
    }
    // Loading them now lets the next call of the script succeed.
    if (doubted.length > 0) loader.resolve(doubted, "read", () => {});
    this.hasWritten ||= isWrite;
    return doubted.length === 0;
  }
}

/** Finds the ARGV entries that a script plainly uses as keys, as Laravel does for a tag's set. */
export function keyArgumentsOf(text: string): number[] {
  const calls = text.matchAll(/call\s*\(\s*["'](?!publish)\w+["']\s*,\s*ARGV\[(\d+)\]\s*[,)]/gi);
  return [...new Set(Array.from(calls, ([, place]) => Number(place) - 1))];
}

/** Returns the command with which every run of a script begins, if the text plainly shows one on a declared key. */
export function firstCommandOf(text: string): string | undefined {
  const at = text.indexOf("redis.call");
  // Without these, nothing can skip the call, or put it into a comment or a string.
  const mayBranch =
    /\b(?:if|for|while|repeat|function|goto|do|and|or|redis|server)\b|--|["']|\[[[=]/;
  if (at < 0 || mayBranch.test(text.slice(0, at))) return undefined;
  return /^redis\.call\s*\(\s*["'](\w+)["']\s*,\s*KEYS\[\d+\]\s*[,)]/.exec(text.slice(at))?.[1];
}
