import { limits as protocolLimits } from "../../protocol/limits.ts";
import { limits } from "./limits.ts";

/** The largest datagram size known to reach one peer; see `PathProbing`. */
export class Path {
  /** This size passes. Until the first check is over, larger ones may pass as well. */
  datagramBytes: number = protocolLimits.datagramBytesMin;
  isKnown = false;
  /** The sizes of probes that may still be answered, by nonce. */
  readonly probes = new Map<number, number>();
  /** The largest probe that was answered in this check; 0: none was. */
  answeredBytes = 0;
  /** The number of tries of the running check, or undefined if no check is running. */
  tries: number | undefined = 0;
  /** Until when the running check may make further tries to rule out chance. */
  extraUntilMs = Number.NEGATIVE_INFINITY;
  dueMs = Number.NEGATIVE_INFINITY;
  checkedMs = Number.NEGATIVE_INFINITY;
  /** The pause before the next probe for a larger size. */
  raisePauseMs: number = limits.pathRestMs;

  /** Whether the path is known to pass less than the usual size. */
  get isNarrow(): boolean {
    return this.isKnown && this.datagramBytes < protocolLimits.datagramBytesUsual;
  }

  /** Starts a check, since datagrams of this size may be getting dropped. */
  startProbing(nowMs: number, datagramBytes: number = this.datagramBytes): void {
    if (this.tries !== undefined || datagramBytes <= protocolLimits.datagramBytesMin) return;
    this.tries = 0;
    this.dueMs = Math.max(nowMs + limits.pathTryMs, this.checkedMs + limits.pathRestMs);
  }
}
