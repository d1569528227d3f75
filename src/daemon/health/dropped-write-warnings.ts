import type { DroppedWrite } from "../../local/redis/sessions/dropped-writes.ts";
import { limits } from "../limits.ts";
import { RecentCounts } from "./recent-counts.ts";
import type { Warning } from "./warnings.ts";

type Dropped = Readonly<DroppedWrite>;

/** Warns of writes that a logout rule has dropped. Repeated drops may mean a wrong rule. */
export class DroppedWriteWarnings {
  readonly #recent = new RecentCounts<Dropped>();

  look(all: readonly Dropped[], nowMs: number): Warning[] {
    const shown = this.#recent.among(all, nowMs).reverse().slice(0, limits.refusedShownMax);
    if (shown.length === 0) return [];
    const list = shown.map(({ rule, keys, count }) => `rule ${rule} on ${keys} (${count})`);
    const repeated = shown.find(({ count }) => count > 1);
    const remedy = repeated
      ? `. If your app writes such a key again on purpose, add off=${repeated.keys} to ` +
        "local.redisLogoutRules"
      : "";
    const text =
      "writes to deleted sessions were answered with OK and dropped, so that a slow request " +
      `does not undo a logout: ${list.join(", ")}${remedy}`;
    // This logs the first drop, the second, and each time the count gains a digit.
    const step = (count: number) => (count > 1 ? String(count).length : 0);
    const about = shown.map(({ rule, keys, count }) => `${rule} ${keys} ${step(count)}`);
    return [{ code: "writes_dropped", text, about }];
  }
}
