/** Tells a server without a disk how to turn it on, once, whether `setup` or a package comes first. */
import { existsSync } from "node:fs";
import type { Step } from "./steps.ts";

const mark = "/var/lib/sessioncast-install/disk-offered";

export const diskOffer = `This server keeps sessions in memory only, so they end if all sidecars stop. To keep them on disk, too, run on one server after the other:
  sessioncast drain && sessioncast setup --disk
A single server cannot drain. Export its sessions instead, and import them afterwards.`;

/** Returns the step that records the offer, or none if it has been made. */
export function diskOfferSteps(): Step[] {
  return existsSync(mark) ? [] : [{ write: mark, content: "", mode: 0o644 }];
}
