import { hold } from "./violation.ts";

interface Save {
  readonly value: string | undefined;
  readonly ranMs: number;
  /** When it was acknowledged, or Infinity if its outcome is unknown. */
  confirmedMs: number;
}

/**
 * What one user's session may show. The user sends one request at a time, so a read has to show the
 * last acknowledged write, or a later one that got no answer. Undefined stands for no session.
 *
 * A save without an answer may still be in flight when the next save runs. Of two such parallel
 * saves the later wins, and within one millisecond, which is what stamps tell apart, either may win.
 */
export class UserHistory {
  readonly id: string;
  readonly #saves: Save[] = [{ value: undefined, ranMs: 0, confirmedMs: 0 }];
  readonly #log: string[] = [];
  /** A logout without an answer may take effect at any later time. */
  #logout: "none" | "unanswered" | "acknowledged" = "none";

  constructor(id: string) {
    this.id = id;
  }

  get isLoggedOut(): boolean {
    return this.#logout === "acknowledged";
  }

  /** Stamps count in whole milliseconds. */
  hasSavedSince(ms: number): boolean {
    return this.#saves.some(({ ranMs }) => ranMs >= ms - 1);
  }

  note(line: string): void {
    if (this.#log.push(line) > 10) this.#log.shift();
  }

  saved(value: string, ranMs: number, confirmedMs: number): void {
    this.#saves.push({ value, ranMs, confirmedMs });
  }

  loggedOut(isAcknowledged: boolean): void {
    if (!this.isLoggedOut) this.#logout = isAcknowledged ? "acknowledged" : "unanswered";
  }

  /** Allows the loss of the saves that were acknowledged since then. */
  mayLoseSaves(sinceMs: number): void {
    for (const save of this.#saves) {
      if (save.confirmedMs >= sinceMs) save.confirmedMs = Number.POSITIVE_INFINITY;
    }
  }

  judge(value: string | undefined): void {
    const fact = () => `${this.id} shows ${value} after ${this.#log.join(" | ")}`;
    if (this.isLoggedOut) return void hold(value === undefined, "one-fault-undoes-no-logout", fact);
    if (value === undefined && this.#logout === "unanswered") return;
    const last = this.#saves.findLastIndex((save) => save.confirmedMs < Number.POSITIVE_INFINITY);
    const lastRanMs = (this.#saves[last] as Save).ranMs;
    const mayWin = ({ ranMs, confirmedMs }: Save, at: number) =>
      at >= last || (confirmedMs === Number.POSITIVE_INFINITY && lastRanMs - ranMs < 1);
    const isPossible = this.#saves.some((save, at) => save.value === value && mayWin(save, at));
    hold(isPossible, "one-fault-loses-no-save", fact);
  }
}
