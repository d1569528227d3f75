import type { StoredRecord } from "../stored-record.ts";

/**
 * The class of a record, which decides when a full node evicts it; see segments.ts.
 *
 * - `session`: among the last to be evicted once its user has returned.
 * - `kept`: the same from its creation, since it may be needed long after its only write.
 * - `probable`: guessed to be a session or an index of them. It outlasts other keys, but no returning user.
 * - `lock`: evicting it would admit a second holder.
 * - A number: any other key of that database, such as a cache entry.
 */
export type EvictionClass = "session" | "kept" | "probable" | "lock" | number;

/**
 * Classifies a record after each change. It may look only at the record, so that all nodes agree,
 * however and in whatever order they received it.
 */
export type Classifier = (record: StoredRecord) => EvictionClass;
