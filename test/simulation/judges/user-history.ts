import { hold } from "./violation.ts";

interface Save {
  readonly value: string | undefined;
  /** When it was acknowledged, or Infinity if its outcome is unknown. */
  confirmedMs: number;
}

/**
 * What one user's session may show. The user sends one request at a time, so a read has to show the
 * last acknowledged write, or a later one that got no answer. Undefined stands for no session.
 */
export class UserHistory {
  readonly id: string;
  readonly #saves: Save[] = [{ value: undefined, confirmedMs: 0 }];
  readonly #log: string[] = [];
  /** A logout without an answer may take effect at any later time. */
  #logout: "none" | "unanswered" | "acknowledged" = "none";

  constructor(id: string) {
    this.id = id;
  }

  get isLoggedOut(): boolean {
    return this.#logout === "acknowledged";
  }

  note(line: string): void {
    if (this.#log.push(line) > 10) this.#log.shift();
  }

  saved(value: string, confirmedMs: number): void {
    this.#saves.push({ value, confirmedMs });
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
    const isPossible = this.#saves.slice(last).some((save) => save.value === value);
    hold(isPossible, "one-fault-loses-no-save", fact);
  }
}
