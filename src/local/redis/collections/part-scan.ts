import type { Held } from "../../../core/commands/key-commands.ts";
import { hashId } from "../../../session/fingerprint.ts";
import type { KeyService } from "../../service.ts";
import { PageMissing } from "../keyspace/pages.ts";
import { type CollectionKind, type Item, itemOf } from "../keyspace/record-layout.ts";
import { limits } from "../limits.ts";
import { PartReader } from "./parts.ts";

const checkModulus = 1_024;

/**
 * Reads one slice of a collection's parts. The cursor has the number of parts that are left, and a
 * hash of the trees: if those change, the scan begins again. The first tree comes last, since a
 * value that outgrows its page moves there.
 */
export function scanParts(
  keys: KeyService,
  top: Held,
  kind: CollectionKind,
  cursor: number,
): { items: Item[]; cursor: number } {
  const parts = new PartReader(keys, top, kind);
  const check = (hashId({ high: 0, low: 0 }, parts.trees.join()).high >>> 0) % checkModulus;
  const isValid = cursor > 0 && cursor % checkModulus === check;
  let left = isValid ? Math.min(parts.count, Math.floor(cursor / checkModulus)) : parts.count;
  const items: Item[] = [];
  let bytes = 0;
  while (left > 0 && items.length < limits.redisSliceItems && bytes < limits.redisSliceBytes) {
    const part = parts.read(--left);
    if (part.missing !== undefined) throw new PageMissing([part.missing]);
    for (const attribute of part.items) {
      const item = itemOf(kind, attribute);
      items.push(item);
      bytes += item.name.length + item.value.length;
    }
    if (parts.pagesRead > limits.redisSliceIds) break;
  }
  return { items, cursor: left > 0 ? left * checkModulus + check : 0 };
}
