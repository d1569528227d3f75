/** Gives each record the eviction class of its kind, unless the operator has named it. */

import { ownerIdName } from "../../../base/stored-names.ts";
import type { Classifier, EvictionClass } from "../../../core/store/eviction/eviction-class.ts";
import type { StoredRecord } from "../../../core/store/stored-record.ts";
import { Glob } from "../keyspace/glob.ts";
import { chainMark, databaseCount, isPageId, parseId } from "../keyspace/key-ids.ts";
import { keyOfRecord, textIn } from "../keyspace/record-layout.ts";
import { evidentKindOf, kindOfPage, type RecordKind, treatments } from "./kinds/record-kinds.ts";
import { LogoutRules } from "./logout-rules.ts";
import { isOfNodeApp } from "./record-origins.ts";

/** `evictLast` has patterns of keys and ids in the syntax of `KEYS`. */
export function classifier(options: {
  readonly logoutRules: readonly string[];
  readonly evictLast: readonly string[];
}): Classifier {
  const rules = new LogoutRules(options.logoutRules);
  const globs = options.evictLast.map((pattern) => new Glob(pattern));
  const isNamed = (key = "") => globs.some((glob) => glob.matches(key));

  /** `id` is the id of the page's key. Pages of sessions, indexes and earlier releases lack it. */
  function ofPage(page: StoredRecord, id: string | undefined): EvictionClass {
    if (id === undefined) return "kept";
    const { key = "" } = parseId(id) ?? { key: id };
    return isNamed(key) ? "kept" : classOf(kindOfPage(page, key, rules), id);
  }

  return (record) => {
    const { id } = record;
    if (isPageId(id)) return ofPage(record, textIn(record, ownerIdName));
    const chainAt = id.indexOf(chainMark);
    if (chainAt >= 0) return ofPage(record, id.slice(0, chainAt));
    if (globs.length > 0 && isNamed(keyOfRecord(record))) return "kept";
    // With an idle timeout, a Node app's record is no lock. Whether it is a session takes time to tell,
    // and makes no difference here.
    const isOfNode = record.expiry.idleMs > 0 && isOfNodeApp(record);
    return classOf(isOfNode ? "companion" : (evidentKindOf(record, rules) ?? "other"), id);
  };
}

function classOf(kind: RecordKind, id: string): EvictionClass {
  const { evicted } = treatments[kind];
  return evicted === "first" ? (parseId(id)?.database ?? 0) % databaseCount : evicted;
}
