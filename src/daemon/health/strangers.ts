import { hostOf } from "../../base/host-of.ts";
import type { Driver } from "../../net/driver.ts";
import { Growth } from "./growth.ts";
import type { Warning } from "./warnings.ts";

type Refusals = Pick<Driver, "rejects" | "rejectedFrom">;

const sameFile =
  "all nodes need the same key file, made once with sessioncast keygen and copied; compare its " +
  "checksum on both (sha256sum)";

/** Describes each reason for refusing datagrams, and the fix if the sender should be a peer. */
const remedies = {
  wrong_key: `sealed with a key that this node does not hold (sessioncast keys): ${sameFile}`,
  wrong_cluster: `of another cluster or another key file: compare --cluster; ${sameFile}`,
  unsealed: "not sealed: start that node with --key-file, too, and the same file",
  bad_version:
    "of another version of the protocol: bring all nodes to one release (sessioncast --version)",
  sealed: "sealed, and this node has no key: start it with --key-file and the file of that node",
} as const;
const reasons = Object.keys(remedies) as (keyof typeof remedies)[];

/**
 * Warns of refused senders that should be peers. Another cluster may share the multicast group, so
 * a node with peers warns only of an unknown key, whose sender is of its own cluster, and of
 * another protocol version, since halfway through an update each half has peers.
 */
export class Strangers {
  readonly #growth = new Map(reasons.map((reason) => [reason, new Growth()]));

  look({ rejects, rejectedFrom }: Refusals, hasPeers: boolean, nowMs: number): Warning[] {
    const found = reasons.filter((reason) => {
      const lasts = this.#growth.get(reason)?.lasts(rejects[reason] ?? 0, nowMs) ?? false;
      return lasts && (!hasPeers || reason === "wrong_key" || reason === "bad_version");
    });
    return found.map((reason) => {
      const host = hostOf(rejectedFrom[reason] ?? "");
      const text = `datagrams from ${host} are refused, as they are ${remedies[reason]}`;
      return { code: "datagrams_refused", text, about: [reason] };
    });
  }
}
