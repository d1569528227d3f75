import { Verb } from "../local/protocol/messages.ts";
import {
  decodeExportReply,
  type StatePiece,
  type StateReport,
} from "../local/protocol/reply-codec.ts";
import { decodeReport } from "./client.ts";
import { Connection, flatRequest } from "./connection.ts";
import { limits } from "./limits.ts";

/**
 * Copies all sessions of a sidecar into a file, and such a file into a sidecar. It stays sealed on
 * the way. This is for operators; apps have no use for it.
 */
export class StateStream {
  readonly #connection: Connection;

  constructor(socket: string | undefined) {
    this.#connection = new Connection({ path: socket, timeoutMs: limits.stateTimeoutMs });
  }

  /** The pieces of a new file. */
  async *take(): AsyncGenerator<StatePiece> {
    let job = 0;
    for (;;) {
      const piece = await this.#connection.request(flatRequest(Verb.exportState, job), (reader) => {
        const reply = decodeExportReply(reader);
        return { ...reply, bytes: Buffer.from(reply.bytes) };
      });
      if (piece.bytes.length === 0) return;
      job = piece.job;
      yield piece;
    }
  }

  /** Gives the pieces of a file, and waits until the peers have it. `told` is called after each piece. */
  async give(
    pieces: AsyncIterable<Uint8Array>,
    evenOld: boolean,
    told: (imported: StateReport) => void,
  ): Promise<StateReport> {
    let job = 0;
    const send = async (bytes: Uint8Array): Promise<StateReport> => {
      const request = flatRequest(Verb.importState, job, evenOld, bytes);
      const report = await this.#connection.request(request, decodeReport);
      job = Number(report.job);
      return report as object as StateReport;
    };
    for await (const piece of pieces) {
      for (let at = 0; at < piece.length; at += limits.statePieceBytes) {
        told(await send(piece.subarray(at, at + limits.statePieceBytes)));
      }
    }
    // Each reply to the end of the file has waited for the peers, so ask again while they advance.
    for (let leftBefore = Number.POSITIVE_INFINITY; ;) {
      const imported = await send(new Uint8Array(0));
      const { lacking = [], leavesLeft = 0 } = imported;
      if (lacking.length === 0 || leavesLeft >= leftBefore) return imported;
      leftBefore = leavesLeft;
    }
  }

  [Symbol.dispose](): void {
    this.#connection.close();
  }
}
