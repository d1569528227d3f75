import { DiskSite, diskOf } from "../../support/processes/disk-site.ts";
import { pipelined } from "../measure.ts";

const sessions = 20_000;

/**
 * How many times the memory of all sessions their files take at most, while a client rewrites them
 * without a pause, with other sizes in each round.
 */
export async function benchDiskRoom(rounds: number): Promise<number> {
  const site = await DiskSite.open();
  try {
    const settings = { SESSIONCAST_SESSIONS_FLUSH_MS: "1000" };
    const node = await site.add("room", settings).start();
    const client = await node.client();
    const write = (round: number) =>
      pipelined(sessions, 256, (index) => {
        const value = "v".repeat(500 + ((index * 37 + round * 911) % 3_000));
        return client.patch(`s${index}`, { set: { value }, ack: "local" });
      });
    await pipelined(sessions, 256, (index) => client.create(`s${index}`, {}, { ack: "local" }));
    await write(0);
    let most = 0;
    for (let round = 1; round <= rounds; round++) {
      let isOver = false;
      const writing = write(round).finally(() => {
        isOver = true;
      });
      while (!isOver) {
        const stats = await node.stats();
        most = Math.max(most, diskOf(stats).bytes / stats.sessions.bytes);
      }
      await writing;
    }
    return most;
  } finally {
    await site.close();
  }
}
