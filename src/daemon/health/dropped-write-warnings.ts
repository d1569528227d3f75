import { type DroppedWrite, type LogoutRules, settingOf } from "../../local/redis/key-facts.ts";
import { limits } from "../limits.ts";
import { RecentCounts } from "./recent-counts.ts";
import type { Warning } from "./warnings.ts";

type Dropped = Readonly<DroppedWrite>;

/** Remarks on writes that a logout rule has dropped, and warns if they look like new logins. */
export class DroppedWriteWarnings {
  readonly #recent = new RecentCounts<{ readonly count: number }>();
  readonly #rules: LogoutRules;

  constructor(rules: LogoutRules) {
    this.#rules = rules;
  }

  look(all: readonly Dropped[], nowMs: number): Warning[] {
    const isRecent = (counted: { readonly count: number }) =>
      this.#recent.among([counted], nowMs).length > 0;
    const recent = all.filter(isRecent);
    const blocking = all.filter(({ logins }) => isRecent(logins));
    const isRemark = blocking.length === 0;
    const shown = (isRemark ? recent : blocking).reverse().slice(0, limits.refusedShownMax);
    if (shown.length === 0) return [];
    const list = shown.map(({ rule, keys, count }) => `rule ${rule} on ${keys} (${count})`);
    const entries = this.#rules.entriesFreeing(blocking.map(({ logins }) => logins.key));
    const remedy = isRemark
      ? ""
      : ". If your app writes such a key again at a login, as it seems to, users cannot log in: " +
        `set ${settingOf(entries)} on every node in place of its rules, and restart them one by one`;
    const text =
      "writes to deleted sessions were answered with OK and dropped, so that a slow request " +
      `does not undo a logout: ${list.join(", ")}${remedy}`;
    // This logs the first drop, and each time the count gains a digit.
    const about = shown.map(({ rule, keys, count }) => `${rule} ${keys} ${String(count).length}`);
    const logins = blocking.map((each) => each.logins);
    const isHarmful = this.#recent.goesOn(logins, nowMs);
    return [{ code: "writes_dropped", text, about, isRemark, isHarmful }];
  }
}
