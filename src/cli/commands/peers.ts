import { presentPeers } from "../../monitor/present-peers.ts";
import type { Command } from "../arguments/command.ts";
import { jsonOption, socketOption } from "../arguments/shared-options.ts";
import { formatCounters } from "../output/counters.ts";
import { print, printJson } from "../output/output.ts";
import { formatPeers, peerTroubles } from "../output/peer-table.ts";
import { terminalColumns } from "../output/terminal.ts";
import { readStats } from "../sidecar-client.ts";

const options = {
  ...socketOption,
  ...jsonOption,
  all: { type: "boolean", default: false, describe: "Show every field of each peer" },
} as const;

/** A row cannot be wrapped, so a narrower terminal would only cut the names of the peers. */
const columnsMax = 100;

export const peersCommand: Command<typeof options> = {
  command: "peers",
  options,
  describe: "Show the other nodes of the cluster, as the local sidecar sees them",
  builder: (yargs) =>
    yargs
      .example("$0 peers", "show each peer and any connection problems")
      .example("$0 peers --json", "print every field as JSON"),
  handler: async ({ socket, json, all }) => {
    const stats = await readStats(socket);
    const peers = presentPeers(stats);
    if (json) printJson(stats.peers);
    else if (peers.length === 0) print("no peers");
    else if (all) print(formatCounters({ peers: stats.peers }));
    else {
      print(formatPeers(peers, { digest: stats.digest, columnsMax, addresses: true }));
      for (const line of peerTroubles(peers, terminalColumns())) print(line);
    }
  },
};
