import { readFileSync } from "node:fs";
import { limits } from "../limits.ts";
import { Harm } from "./harm.ts";
import type { Warning } from "./warnings.ts";

/** Turns the remark about a small receive buffer into a warning while the buffer loses datagrams. */
export class BufferOverflows {
  readonly #drops = new Harm(limits.overflowWarningMs);

  judge(warning: Warning, ports: readonly number[], nowMs: number): Warning {
    if (warning.code !== "receive_buffer_small") return warning;
    const drops = dropsIn("udp", ports) + dropsIn("udp6", ports);
    if (!this.#drops.lasts(drops, nowMs)) return warning;
    return { code: warning.code, text: `${drops} datagrams were dropped: ${warning.text}` };
  }
}

/** Only Linux has these tables. Elsewhere `peer_lags` tells of heavy losses. */
function dropsIn(table: string, ports: readonly number[]): number {
  try {
    const text = readFileSync(`/proc/self/net/${table}`, "latin1");
    return [...text.matchAll(/^ *\d+: \w+:(\w+) .* (\d+) *$/gm)]
      .filter(([, port = ""]) => ports.includes(Number.parseInt(port, 16)))
      .reduce((sum, [, , drops]) => sum + Number(drops), 0);
  } catch {
    return 0;
  }
}
