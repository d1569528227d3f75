import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { Now } from "../../../src/base/now.ts";
import { createLog } from "../../../src/daemon/log/log.ts";
import { SessionDisk } from "../../../src/daemon/storage/session-disk.ts";
import { DestroysFile } from "../../../src/disk/destroys-file.ts";
import { Directory } from "../../../src/disk/directory.ts";
import type { Driver } from "../../../src/net/driver.ts";
import { testKey } from "../../support/generators/test-keys.ts";
import { diskCluster, openerOf, sealerOf } from "../../support/replica/disk-blocks.ts";
import { LoneReplica } from "../../support/replica/lone-replica.ts";
import { until } from "../../support/until.ts";

const hourMs = 3_600_000;

/** The times of the pending destroys that a start after a crash would find in this directory. */
async function storedTimes(path: string): Promise<number[]> {
  const { replica, now } = new LoneReplica({}, 2 * hourMs);
  const file = new DestroysFile(new Directory(path), () => sealerOf(1), replica.storedDestroys);
  await file.read(openerOf(), now);
  return replica.storedDestroys.toStore(now).map(({ endedMs }) => endedMs);
}

test("pending destroys are rewritten as soon as the stamps have moved back", async (t) => {
  const path = mkdtempSync(join(tmpdir(), "session-disk-"));
  const lone = new LoneReplica({}, hourMs);
  const { replica } = lone;
  const disk = new SessionDisk({
    path,
    access: { mode: 0o600, directoryMode: 0o700, insecureDirectory: false, key: "directory" },
    flushMs: 0,
    driver: { replica, now: (): Now => lone.now, wake() {} } as unknown as Driver,
    cluster: diskCluster,
    keys: { identity: testKey(0), use: testKey(1), open: [] },
    log: createLog({ level: "error", write: assert.fail, now: Date.now }),
  });
  t.after(async () => {
    await disk.close();
    rmSync(path, { recursive: true });
  });
  const updates = t.mock.method(DestroysFile.prototype, "update");
  const timesAfterWrites = async (): Promise<number[]> => {
    await Promise.all(updates.mock.calls.map(({ result }) => result));
    return storedTimes(path);
  };
  disk.open();
  await until(() => !replica.restoration.isOpen);
  replica.sessions.destroy("missing", lone.now, { isConfirmed: true });
  disk.look();
  const [aheadMs] = await timesAfterWrites();
  assert(aheadMs !== undefined);

  // No `look` follows. After a crash, the old time would end the sessions of the next hour.
  replica.time.move(-hourMs);
  disk.renew();
  assert.deepEqual(await timesAfterWrites(), [aheadMs - hourMs]);
});
