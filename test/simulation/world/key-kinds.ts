/** How the local sockets create, change, read and delete a key of each type. */

import { kindNames, memberPrefix, stringName } from "../../../src/base/stored-names.ts";
import { Flushes } from "../../../src/local/redis/keyspace/flushes.ts";
import { Keyspace } from "../../../src/local/redis/keyspace/keyspace.ts";
import { listValue, pack } from "../../../src/local/redis/keyspace/list-value.ts";
import type { CollectionKind } from "../../../src/local/redis/keyspace/record-layout.ts";
import { emptyText } from "../../../src/local/redis/resp/stored-value.ts";
import type { SessionService } from "../../../src/local/service.ts";

export interface KeyType {
  readonly name: string;
  /** A TTL of 0 means none. */
  create(service: SessionService, id: string, value: string, ttlMs: number): void;
  /** Keeps the TTL. */
  change(service: SessionService, id: string, value: string): void;
  /** Returns the last value, or a description of a state that no client has written. */
  read(service: SessionService, id: string): string | undefined;
  destroy(service: SessionService, id: string): void;
}

/** The ids that apps use again after their end begin with this. */
export const reusedPrefix = "reused-";

const keyspaces = new WeakMap<SessionService, Keyspace>();

function keyspaceOf(service: SessionService): Keyspace {
  return keyspaces.getOrInsertComputed(service, () => {
    const [items, locks] = [{ hasItems: () => true }, { isAbandoned: () => false }];
    const flushes = new Flushes(service.keys);
    return new Keyspace(0, { service, flushes, items, locks, isShared: false });
  });
}

function destroyKey(service: SessionService, id: string): void {
  const { kind } = keyspaceOf(service).locate(id);
  const mayYield = kind === "string" || kind === "hash";
  service.destroy(id, { isConfirmed: true, isMinor: true, mayYield });
}

/** Each write adds an item, so a key has the create's item, and perhaps the change's of the same life. */
function lastOf(items: readonly string[]): string {
  const [first = "", second = first] = items.toSorted();
  const isWhole = items.length <= 2 && first === second.replace("second", "first");
  return isWhole && first !== "" ? second : `the items [${items}]`;
}

function setString(service: SessionService, id: string, value: string, expiresAtMs?: number) {
  const keyspace = keyspaceOf(service);
  const slot = keyspace.locate(id);
  const verdict = { marks: [], isBlank: false, isTakeover: false };
  keyspace.setString(slot, !keyspace.exists(slot), { value, expiresAtMs }, verdict);
}

const string: KeyType = {
  name: "string",
  create: (service, id, value, ttlMs) =>
    setString(service, id, value, ttlMs && service.keys.nowMs() + ttlMs),
  change: setString,
  read: (service, id) => keyspaceOf(service).find(id)?.held.record.attribute(stringName)?.value,
  destroy: destroyKey,
};

function collection(kind: CollectionKind): KeyType {
  const add = (service: SessionService, id: string, item: string) => {
    const keyspace = keyspaceOf(service);
    const slot = keyspace.locate(id);
    const begins = !keyspace.exists(slot);
    const changes = [{ name: memberPrefix + item, value: emptyText }];
    if (begins && kind !== "hash") changes.push({ name: kindNames[kind], value: emptyText });
    const verdict = { marks: [], startsEmpty: false, accessNames: undefined };
    keyspace.setItems({ slot, kind, changes, begins, hasPages: false }, verdict);
  };
  return {
    name: kind,
    create(service, id, value, ttlMs) {
      add(service, id, value);
      const entry = keyspaceOf(service).find(id);
      if (entry && ttlMs > 0) keyspaceOf(service).expire(entry, service.keys.nowMs() + ttlMs);
    },
    change: add,
    read(service, id) {
      const entry = keyspaceOf(service).find(id);
      if (entry?.kind !== kind) return entry && `a ${entry.kind}`;
      const items = entry.held.record.inPlace(memberPrefix).filter((each) => each.value);
      return lastOf(items.map(({ name }) => name.slice(memberPrefix.length)));
    },
    destroy: destroyKey,
  };
}

const list: KeyType = {
  name: "list",
  create(service, id, value, ttlMs) {
    list.change(service, id, value);
    const entry = keyspaceOf(service).find(id);
    if (entry && ttlMs > 0) keyspaceOf(service).expire(entry, service.keys.nowMs() + ttlMs);
  },
  change(service, id, value) {
    const keyspace = keyspaceOf(service);
    keyspace.setList(keyspace.locate(id), listValue(pack([value])), false);
  },
  read: (service, id) => string.read(service, id)?.match(/\d+-\w+$/)?.[0],
  destroy: destroyKey,
};

const session: KeyType = {
  name: "session",
  create: (service, id, value, ttlMs) =>
    service.create(id, [{ name: value, value: emptyText }], { idleMs: 0, absoluteMs: ttlMs }),
  change: (service, id, value) =>
    service.patch(id, [{ name: value, value: emptyText }], [], undefined),
  read(service, id) {
    const values = service.get(id)?.attributes.filter(({ value }) => value !== undefined);
    return values && lastOf(values.map(({ name }) => name));
  },
  destroy: (service, id) => service.destroy(id),
};

export const keyTypes: readonly KeyType[] = [
  string,
  list,
  session,
  ...(["hash", "set", "zset"] as const).map(collection),
];
