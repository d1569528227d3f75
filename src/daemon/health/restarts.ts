import type { Peer } from "../../core/membership/peer.ts";
import type { BootId } from "../../protocol/frames.ts";
import { limits } from "../limits.ts";
import type { Warning } from "./warnings.ts";

/** Detects nodes in a restart loop, by counting the boot ids that were up under one name and address. */
export class Restarts {
  readonly #starts = new Map<BootId, { readonly node: string; readonly seenMs: number }>();

  /** Call this method more often than the peer table forgets peers, or it misses restarts. */
  look(peers: Iterable<Peer>, nowMs: number): Warning[] {
    const present = new Set<BootId>();
    for (const { boot, name, address, wasUp } of peers) {
      if (!wasUp) continue;
      present.add(boot);
      if (!this.#starts.has(boot))
        this.#starts.set(boot, { node: `${name} at ${address}`, seenMs: nowMs });
    }
    const counts = new Map<string, number>();
    for (const [boot, { node, seenMs }] of this.#starts) {
      if (nowMs < seenMs + limits.startsWithinMs) counts.set(node, (counts.get(node) ?? 0) + 1);
      else if (!present.has(boot)) this.#starts.delete(boot);
    }
    const often = [...counts].filter(([, starts]) => starts > limits.startsMax);
    if (often.length === 0) return [];
    const minutes = limits.startsWithinMs / 60_000;
    const starts = often.map(([node, count]) => `${node} (${count} times)`).join(", ");
    const text = `restarted repeatedly within ${minutes} minutes: ${starts}; see its log`;
    return [{ code: "peer_restarts", text, about: often.map(([node]) => node) }];
  }
}
