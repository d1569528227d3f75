import type { StoredRecord } from "./stored-record.ts";

/**
 * What a record is, which decides when it leaves a full node; see segments.ts.
 *
 * - `session`: it is among the last to go once somebody has come back for it.
 * - `kept`: the same from its start, since it may be needed long after its only write.
 * - `lock`: its loss would let a second holder in.
 * - A number: any other key of this database, as those of a cache are.
 */
export type EvictionClass = "session" | "kept" | "lock" | number;

/**
 * It looks at nothing but the record, so that all nodes agree, in whatever way and order they have
 * got it. It is called at each change.
 */
export type Classifier = (record: StoredRecord) => EvictionClass;
