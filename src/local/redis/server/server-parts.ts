/** Builds the parts of a server. */
import { isRenamedEnd } from "../../../session/tombstone.ts";
import type { Activity } from "../call/activity.ts";
import type { ServerParts } from "../call/command.ts";
import { scriptCache } from "../call/script-cache.ts";
import { type IndexCounters, Indexes } from "../collections/indexes.ts";
import { Databases } from "../keyspace/databases.ts";
import { Flushes } from "../keyspace/flushes.ts";
import { GarbageCollector } from "../keyspace/garbage-collector.ts";
import { flushesId } from "../keyspace/key-ids.ts";
import { RecordLoader } from "../keyspace/record-loader.ts";
import { ScanCursors } from "../keyspace/scan-cursors.ts";
import { Channels } from "../pubsub/channels.ts";
import { KeyEvents } from "../pubsub/key-events.ts";
import { KeyLimits } from "../sessions/key-limits.ts";
import { type SessionOptions, Sessions } from "../sessions/sessions.ts";

export interface PartOptions extends SessionOptions {
  /** Whether all numbers name one database. Default: false. */
  readonly isShared?: boolean;
  /** The memory for the indexes of large collections. */
  readonly indexBytesMax?: number | undefined;
}

export function buildParts(
  options: PartOptions,
  counters: IndexCounters & { lateWrites: number },
  activity: Activity,
): ServerParts {
  const { service, isShared = false } = options;
  const flushes = new Flushes(service.keys);
  const indexes = new Indexes(service, counters, options.indexBytesMax);
  const garbage = new GarbageCollector(service, flushes, indexes);
  const channels = new Channels(options);
  const events = new KeyEvents(channels, flushes, isShared);
  const sessions = new Sessions(options, counters);
  const keyspaceParts = { service, flushes, items: indexes, locks: sessions.locks, isShared };
  service.observe((id, change, state, end) => {
    indexes.changed(id);
    if (id === flushesId) flushes.changed(state);
    else if (end === undefined || !isRenamedEnd(end)) events.changed(id, change, state);
  });
  return {
    service,
    databases: new Databases(keyspaceParts, garbage, options.log),
    loader: new RecordLoader(service, flushes),
    garbage,
    cursors: new ScanCursors(),
    indexes,
    channels,
    events,
    sessions,
    keyLimits: new KeyLimits(service.keys, sessions.rules),
    scripts: scriptCache(),
    activity,
  };
}
