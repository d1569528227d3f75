import {
  decodeExportReply,
  type ImportOutcomes,
  type StatePiece,
} from "../local/protocol/reply-codec.ts";
import { encodeExport, encodeImport } from "../local/protocol/request-encoder.ts";
import { decodeReport } from "./client.ts";
import { Connection } from "./connection.ts";
import { limits } from "./limits.ts";

/** What a sidecar says of a file that it merges. */
export interface Imported extends ImportOutcomes {
  readonly records: number;
  readonly withoutRoom: number;
  readonly damagedBytes: number;
  readonly isWhole: boolean;
  /** Who may still lack the sessions. Only the end of the file has these two, from 0.12.0 on. */
  readonly lacking?: readonly string[];
  readonly leavesLeft?: number;
}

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
      const piece = await this.#connection.request(
        (writer, requestId) => encodeExport(writer, requestId, job),
        (reader) => {
          const reply = decodeExportReply(reader);
          return { ...reply, bytes: Buffer.from(reply.bytes) };
        },
      );
      if (piece.bytes.length === 0) return;
      job = piece.job;
      yield piece;
    }
  }

  /** Gives the pieces of a file, and waits until the peers have it. `told` is called after each piece. */
  async give(
    pieces: AsyncIterable<Uint8Array>,
    evenOld: boolean,
    told: (imported: Imported) => void,
  ): Promise<Imported> {
    let job = 0;
    const send = async (bytes: Uint8Array): Promise<Imported> => {
      const report = await this.#connection.request(
        (writer, requestId) => encodeImport(writer, requestId, { job, evenOld, bytes }),
        decodeReport,
      );
      job = Number(report.job);
      return report as object as Imported;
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
